/*
 * write_groups.h - keep a multi-key write whole until W owners have it.
 *
 * These functions tell replica/uncommitted.h what an op writes and what is
 * acknowledged. They also make its guards. A whole value includes the effects
 * of the version that it replaces, and a command depends on what it reads. If
 * that version is withheld, the COPY carries a REFERENCE to it, and an owner
 * that lacks the version accepts nothing. A change set names its base anyway.
 */
#ifndef COORD_WRITE_GROUPS_H
#define COORD_WRITE_GROUPS_H

#include "coord/state.h"

/* ---- while the command's slots are locked ---- */

/* The command has used the key. */
void write_groups_note_key(struct coord *coord, struct touched *touched,
                           const struct store_key *key);
/* All its keys have been noted. */
void write_groups_add(struct coord *coord, const struct cmd_call *call);

/* ---- its copies ---- */

/* Append the execution's guards that concern the member, as records of a COPY,
 * and return their number. With `out` NULL, only count them. */
uint32_t write_groups_put_guards(const struct coord *coord, uint32_t number,
                                 struct buf *out);
/* Return true if the changed keys depend on no withheld version of another key,
 * so that one COPY can carry them. Their slots must be locked. */
bool write_groups_are_closed(struct coord *coord, const struct touched *touched,
                             uint32_t count);
/* Return true if the key is in a group. Its slot must be locked. */
bool write_groups_has_key(struct coord *coord, const struct touched *touched);
/* The member has accepted the op's last execution. */
void write_groups_note_ack(struct coord *coord, struct op *op, uint32_t number);

#endif
