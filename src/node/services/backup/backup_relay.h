/*
 * backup_relay.h - carry the commands of a child (rdb_sync.h) to the nodes, and
 * their replies back. ctl/backup/relay.h is the child's end.
 *
 *     from the child       u16 node, 0 for this one | u64 id | bytes line
 *     to the child         RESP: [id, reply], or [id] if the node is down
 *     MAIL_BACKUP_STEP     u16 node | u8 worker | u64 token | u64 id | line
 *     MAIL_BACKUP_REPLY    u64 token | RESP
 *
 * A line is the words after KULA.BACKUP, or STATUS or FUNCTIONS for this node.
 * Letters can be lost; the child repeats them or gives up.
 *
 * At each node, worker 0 runs the steps as a guest, which stands in for a
 * connection. The token names the guest. An empty line keeps it alive, so that
 * a crash of the relaying node frees the others.
 */
#ifndef NODE_SERVICES_BACKUP_BACKUP_RELAY_H
#define NODE_SERVICES_BACKUP_BACKUP_RELAY_H

#include "node/services/backup/backup.h"
#include "node/services/service/mail.h"
#include "node/services/service/service.h"

void backup_relay_begin(struct worker *worker, struct backup_child *child);
void backup_relay_advance(struct worker *worker);
/* End the backup on all nodes. */
void backup_relay_end(struct worker *worker);

extern const struct service backup_relay_service;

#endif
