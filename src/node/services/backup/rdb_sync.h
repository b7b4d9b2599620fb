/*
 * rdb_sync.h - SYNC and PSYNC for tools that want only a snapshot, such as
 * redis-cli --rdb.
 *
 * The node runs `kula-ctl backup --relay` as a child, so the conversion takes
 * no worker's time. The child has no credentials and opens no connection. The
 * node carries its commands (backup_relay.h), and passes its output on as fast
 * as the client reads.
 *
 * The output is "$LENGTH\r\n" and the file, or an error line. Until it starts,
 * the client gets a newline each second. Afterwards its connection closes.
 * After REPLCONF capa eof, the client gets "$EOF:MARK\r\n", the file and MARK.
 * Only then does redis-cli truncate a longer file that it overwrites.
 *
 * A node runs one child at a time. Other requests wait in their worker's queue.
 */
#ifndef NODE_SERVICES_BACKUP_RDB_SYNC_H
#define NODE_SERVICES_BACKUP_RDB_SYNC_H

#include "node/services/backup/backup.h"
#include "node/services/service/service.h"

/* Run REPLCONF, SYNC or PSYNC. */
void rdb_sync_command(struct cmd_call *call);
/* Call at the end of each turn, and when a session closes. */
void rdb_sync_advance(struct worker *worker);
void rdb_sync_forget(struct worker *worker, const struct session *session);

extern const struct service rdb_sync_service;

#endif
