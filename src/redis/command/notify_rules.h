/*
 * notify_rules.h - the keyspace events of each write command; for notify.c.
 */
#ifndef REDIS_COMMAND_NOTIFY_RULES_H
#define REDIS_COMMAND_NOTIFY_RULES_H

#include "redis/command/notify.h"

struct observed_key {
    struct store_key key;
    uint64_t version;
    bool was_present, is_present, is_changed, has_expiry;
    bool is_repeat;    /* an earlier argument names the same key */
    bool is_announced; /* its "new" event is out */
};

struct observation {
    struct cmd_call *call;
    /* The client's command, which `call` may only carry. */
    const struct cmd_spec *spec;
    const struct bytes *args;
    uint32_t arg_count;
    uint32_t after_keys; /* the argument that follows the last key */
    struct observed_key *keys;
    uint32_t key_count;
    uint32_t listening;
    bool has_failed; /* the reply is an error */
};

/* Add an event to the outbox if its class is enabled. */
void notify_rules_put(struct cmd_call *call, uint32_t kind, const char *event,
                      const struct store_key *key);
/* Add the command's events, and the handler's. */
void notify_rules_apply(struct observation *seen);
bool notify_rules_has(const struct cmd_spec *spec);

#endif
