/*
 * relay.h - the connection of `backup --relay` to the node that has started it.
 * backup/backup_relay.h and rdb_sync.h have the protocol.
 */
#ifndef CTL_BACKUP_RELAY_H
#define CTL_BACKUP_RELAY_H

#include "ctl/migrate/failure.h"
#include "ctl/peer.h"

enum { RELAY_SELF = 0, RELAY_LINE_BYTES = 64 };

struct relay {
    struct peer parent;
    struct buf requests; /* whose replies have not been taken, oldest first */
    uint64_t last_id;
};

/* Return false after setting the failure. relay_close() follows in any case. */
bool relay_open(struct relay *relay, struct failure *failure);
void relay_close(struct relay *relay);

void relay_send(struct relay *relay, uint16_t node, const char *line);
/* Return the reply to the node's oldest request, or NULL if none comes. */
redisReply *relay_receive(struct relay *relay, uint16_t node,
                          int64_t timeout_ms);
/* Ask the parent for a list. Return NULL after setting the failure. */
redisReply *relay_ask(struct relay *relay, const char *line,
                      struct failure *failure);

/* Give the client the file, or the failure if that is set. Return the exit
 * code. */
int relay_answer(int fd, uint64_t bytes, const struct failure *failure);

#endif
