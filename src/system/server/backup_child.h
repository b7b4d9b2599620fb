/*
 * backup_child.h - the kula-ctl process that serves a SYNC
 * (backup/rdb_sync.h). No function waits for it.
 */
#ifndef SYSTEM_SERVER_BACKUP_CHILD_H
#define SYSTEM_SERVER_BACKUP_CHILD_H

#include "node/services/backup/backup.h"

/* Run the kula-ctl beside this program, in the data directory of a struct
 * log_setup. Return 0 or an errno. */
int backup_child_start(void *setup, bool is_functions_only,
                       struct backup_child **out);
/* Append what has arrived, up to the capacity. Return false at the end. */
bool backup_child_read(struct backup_child *child, enum backup_channel channel,
                       struct buf *out);
/* Return how many bytes BACKUP_COMMANDS took. */
size_t backup_child_write(struct backup_child *child, struct bytes data);
/* Kill and free it. */
void backup_child_stop(struct backup_child *child);

#endif
