/*
 * backup.h - KULA.BACKUP, this node's part in `kula-ctl backup`.
 *
 *     BEGIN           claim the node; without a log, write a temporary one
 *     DRAIN           hold split writes (replication/host/pause.h); repeated
 *                     until drained
 *     PAUSE           hold all writes; repeated until the sets are quiet
 *     CUT             link the log into a snapshot that only the backup uses
 *     RESUME          end the pause
 *     FILES           list that snapshot: id and size of each segment
 *     READ id offset  a part of one
 *     USERS           name and rules of each user that has been defined
 *     RULES           the eviction rules, as lines for ctl/backup/backup.h
 *     INDEXES         the search indexes, likewise
 *     SETTINGS        other prefix options, and consistency settings, likewise
 *     END             remove the snapshot
 *     USER name       `defined`, `deleted` or `absent`; needs no BEGIN
 *     LIBRARIES       the code of the function libraries; likewise
 *
 * The first five reply with a map. Its `slots` is a bitmap of the slots that
 * the node leads (BEGIN, DRAIN), or that are quiet. `layout` must be equal on
 * all nodes that have any. ctl/backup/backup_cut.h says how the replies make a
 * consistent cut.
 *
 * A backup belongs to one connection, and ends when that closes.
 */
#ifndef NODE_SERVICES_BACKUP_BACKUP_H
#define NODE_SERVICES_BACKUP_BACKUP_H

#include "node/services/service/service.h"
#include "redis/command/command.h"

#define BACKUP_BUSY "BUSY another backup is in progress"

struct backup_child;

/* A child's standard input, which carries both directions, and its output. */
enum backup_channel { BACKUP_COMMANDS, BACKUP_OUTPUT, BACKUP_CHANNELS };

/* The snapshot's files. Any worker; list and read return 0 or an errno. */
struct backup_files {
    /* While this is on, the log's snapshots go to the backup's directory. */
    void (*divert)(void *self, bool is_on);
    /* Remove a part of the snapshot. Return false if more remains. */
    bool (*remove)(void *self);
    /* Append u64 id | u64 bytes for each segment, in ascending order. */
    int (*list)(void *self, struct buf *out);
    /* Fill `out` up to its capacity, or to the end of the segment. */
    int (*read)(void *self, uint64_t id, uint64_t offset, struct buf *out);
    char *(*describe)(int error);
    /* For rdb_sync.h, as in server/backup_child.h. */
    int (*start_child)(void *self, bool is_functions_only,
                       struct backup_child **child);
    bool (*read_child)(struct backup_child *child, enum backup_channel channel,
                       struct buf *out);
    size_t (*write_child)(struct backup_child *child, struct bytes data);
    void (*stop_child)(struct backup_child *child);
};

void backup_command(struct cmd_call *call);
/* Return false after replying with an error if this client cannot have a
 * backup. */
bool backup_admit(struct cmd_call *call);
bool backup_is_owner(const struct worker *worker,
                     const struct session *session);
/* The session closes. */
void backup_forget(struct worker *worker, const struct session *session);

/* Any thread. */
bool backup_is_running(const struct node *node);

extern const struct service backup_service;

#endif
