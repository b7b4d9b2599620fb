/*
 * wait_sync.h - clients that wait for a sync: with WAITAOF on a single node,
 * or under appendfsync always.
 *
 * The client waits for everything that was logged before the command, whoever
 * wrote it.
 */
#ifndef NODE_STORAGE_WAIT_SYNC_H
#define NODE_STORAGE_WAIT_SYNC_H

#include "redis/command/command.h"

struct worker;

struct sync_waits {
    _Atomic bool has_any; /* read by the log's thread */
    uint64_t synced_seen;
};

/* cmd_host.wait_for_sync */
void wait_sync_command(struct cmd_call *call, bool is_wanted, int64_t until_ms);
/* Answer those whose wait is over. */
void wait_sync_turn(struct worker *worker);
void wait_sync_tick(struct worker *worker);

/* Make this turn's replies wait if a lone node's log has missed a frame. */
void wait_sync_note_missed(struct worker *worker, struct log *log);
/* Wake the log's thread if it has work. */
void wait_sync_kick(struct worker *worker, struct log *log);

#endif
