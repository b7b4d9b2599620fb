/*
 * backup_cut.h - have the nodes take snapshots that together are the ring at
 * one moment. backup/backup.h has the commands.
 *
 * Each step goes to all nodes at once:
 *
 *     BEGIN    until all have a complete log, each slot has one primary, and
 *              the primaries have all provisional writes
 *     DRAIN    until no node has a split write under way
 *     PAUSE    until each slot is quiet at one node (replication/host/pause.h)
 *     CUT      the same slots must still be quiet ...
 *     RESUME   ... and so they were, on all nodes, during every CUT
 *
 * Otherwise writes resume, and it starts again a little later. A node that does
 * not answer is left out; it must not be a primary.
 */
#ifndef CTL_BACKUP_BACKUP_CUT_H
#define CTL_BACKUP_BACKUP_CUT_H

#include "ctl/backup/relay.h"
#include "ctl/gather.h"
#include "ctl/migrate/failure.h"
#include "ctl/migrate/meter.h"
#include "ring/slot.h"

struct cut_node {
    const struct gathered *member;
    struct peer peer;              /* with a relay, only its error is used */
    struct relay *relay;           /* NULL: none, or closed */
    int64_t timeout_ms;            /* of the relay */
    uint8_t slots[SLOT_COUNT / 8]; /* that its snapshot supplies */
    uint32_t slot_count;
    int64_t layout, time_ms;
    bool has_log, is_drained, is_in_ring, has_stubs, has_settings;
    bool has_undelivered; /* provisional writes, in reply to BEGIN */
    bool was_asked;       /* in the present round */
    redisReply *files;    /* owned; the reply to FILES */
};

struct cut {
    const struct ctl *ctl;
    struct failure *failure;
    struct meter *meter;
    struct relay *relay; /* NULL: connect to the nodes */
    bool is_for_export;  /* the nodes must not count it as a backup */
    struct gather members;
    struct cut_node *nodes; /* owned; one for each member */
    int64_t paused_ms;      /* the longest pause */
    int64_t next_ping_ms;
    const char *obstacle; /* of the last attempt */
};

/* Set the first five fields, and zero the rest. The functions that return bool
 * return false after setting the failure. cut_deinit() follows in any case. */
bool cut_take(struct cut *cut);
void cut_deinit(struct cut *cut);

/* Return false if the node takes no part any more. */
bool cut_is_open(const struct cut_node *node);
/* Send KULA.BACKUP with these further words. */
void cut_send(struct cut_node *node, const char *format, ...) PRINTF_LIKE(2, 3);
/* Return the next reply, or NULL after setting the failure. */
redisReply *cut_receive(const struct cut *cut, struct cut_node *node, int type);
/* Let the node remove its snapshot. */
void cut_release(const struct cut *cut, struct cut_node *node);
/* Call often, so that no node closes its connection as idle. `busy` has replies
 * to come, or is NULL. */
void cut_keep_alive(struct cut *cut, const struct cut_node *busy);

#endif
