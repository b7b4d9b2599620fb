/*
 * flush.h - FLUSHALL and FLUSHDB: one entry in each set, for a range of slots.
 *
 *     kula.flush database from until set
 */
#ifndef COORD_ONE_SET_FLUSH_H
#define COORD_ONE_SET_FLUSH_H

#include "cluster/replication/host/access.h"
#include "coord/scatter/parts.h"

struct cmd_call;
struct coord;

/* Return the parts of one round. They may end before slot `until`. */
struct parts *set_flush_parts(const struct coord *coord,
                              const struct cmd_call *call, int64_t db,
                              uint32_t from, uint32_t until);
/* Return the set that a kula.flush names, or 0 if it is malformed. */
uint64_t set_flush_target(const struct coord *coord,
                          const struct cmd_call *call);
/* Run it, reply, and fill coord->ordered.changes. The lock must be held. */
void set_flush_execute(struct coord *coord, struct cmd_call *call,
                       const struct local_set *local, bool is_provisional);
/* Return a stamp above all of the set's writes to the database. */
struct stamp set_flush_floor(struct coord *coord, const struct local_set *local,
                             int64_t db, bool is_sparse);
/* Flush the set up to `floor`, and fill coord->ordered.changes.
 * Keys are freed later. A sparse flush skips empty slots. */
void set_flush_whole(struct coord *coord, const struct local_set *local,
                     int64_t db, bool is_sparse, struct stamp floor);

#endif
