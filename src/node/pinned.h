/*
 * pinned.h - the ring-wide setting pinned-databases (store/pinning.h).
 *
 * All nodes must agree on it, so only the ring's line counts: no line means
 * that no database is pinned. kula.conf supplies the value when a ring is
 * founded.
 *
 * A change takes two queries, which every member must answer:
 *
 *     TOPIC_PIN_CHECK   u32 databases. Answer: u8 1 if it has a key in one
 *     TOPIC_PIN_SET     u32 databases that are pinned from now on. Answer: u8 0
 */
#ifndef NODE_PINNED_H
#define NODE_PINNED_H

#include "base/lock.h"
#include "command/peer_query.h"
#include "config/settings.h"

struct cmd_call;
struct node;
struct worker;

struct pinned {
    struct lock lock; /* serializes changes; taken before all other locks */
    bool is_from_log; /* the loaded keys have overruled the setting */
};

/* Apply the saved value. Call before the log is loaded. */
void pinned_start(struct node *node, int64_t wall_ms);
/* Call after that. A node that is alone keeps whichever placement its keys
 * have, so that a snapshot can be restored without the setting. */
void pinned_after_load(struct node *node);
/* Apply the ring's line. Call without locks. */
void pinned_refresh(struct worker *worker);

/* CONFIG SET pinned-databases. The reply comes when every node has the value.
 */
void pinned_set(struct cmd_call *call, struct bytes value);
void pinned_answer(struct worker *worker, enum peer_topic topic,
                   struct bytes question, struct buf *out);
/* Return what an answer adds to its query's sum. */
uint64_t pinned_take(struct bytes answer);

/* In a query's sum, above the count of answers. */
#define PINNED_HAS_KEYS (UINT64_C(1) << 32)

bool pinned_parse(struct bytes value, uint32_t *dbs,
                  char why[SETTING_WHY_BYTES]);

#endif
