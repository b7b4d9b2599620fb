/*
 * types_history.h - what the collection clients asked and were told.
 *
 * Each key has a role, which limits it to commands that one oracle can judge:
 *
 *     map     elements are registers: put, remove, read
 *     queue   unique tokens are pushed, moved to a second key, and taken
 *     ledger  counters and claims, written only conditionally
 *
 * A value or token is "v<number>.", and an element's name is "e<number>.". One
 * of the two is padded to give the key its size.
 */
#ifndef SIM_TYPES_HISTORY_H
#define SIM_TYPES_HISTORY_H

#include "sim/check.h"
#include "storage/object/value_type.h"

enum { TYPES_KEYS_MAX = 5, TYPES_ELEMENTS_MAX = 200 };

enum types_role { TYPES_MAP, TYPES_QUEUE, TYPES_LEDGER };

struct types_key {
    enum types_role role;
    enum value_type type;
    uint32_t elements;   /* a map's names, or a queue's usual length */
    uint32_t pad;        /* bytes per element */
    bool is_volatile;    /* it is also deleted, replaced and expired */
    bool is_split;       /* its two names are in different slots */
    bool has_moves;      /* a queue's tokens pass through names[1] */
    bool has_wrong_type; /* a client saw WRONGTYPE, and will delete it */
    char names[2][16];   /* the second is for moves and transactions */
    int64_t lengths[2];  /* of a queue, estimated from replies */
};

enum types_kind {
    OP_PUT,    /* element first + i gets value + i */
    OP_REMOVE, /* `count` elements from `first` */
    OP_READ,   /* likewise; a queue's side is read whole */
    OP_CLEAR,  /* the key is deleted or overwritten */
    OP_EXPIRE, /* the key or, with a count, those elements expire after ttl_ms
                */
    OP_PERSIST,
    OP_RETYPE,    /* a write of another type */
    OP_PUSH,      /* `count` tokens from `value` */
    OP_MOVE,      /* one token goes to side 1 */
    OP_TAKE,      /* up to `count` tokens */
    OP_INCREMENT, /* one counter */
    OP_TRANSFER,  /* a counter in each key, atomically */
    OP_CLAIM,     /* HSETNX of element `first` */
    OP_OTHER,     /* changes nothing that the oracles see */
};

struct types_result {
    uint32_t element, value;
};

struct types_op {
    enum types_kind kind;
    enum outcome outcome;
    uint32_t key, side; /* side: an index into the key's names */
    uint32_t first, count, value;
    uint32_t connection, node;
    int64_t invoked_ms, replied_ms; /* replied: INT64_MAX if it is unknown */
    int64_t ttl_ms;
    bool is_final;                    /* asked after the ring had converged */
    bool has_effect;                  /* the reply was a positive integer */
    uint32_t result_at, result_count; /* in types_history.results */
};

struct types_history {
    struct types_key keys[TYPES_KEYS_MAX];
    uint32_t key_count;
    struct types_op *ops; /* owned; in the order of invocation */
    uint32_t count, room;
    struct types_result *results; /* owned */
    uint32_t result_count, result_room;
    uint32_t last_value;
    bool has_flushes;
};

/* What the ring promises in this run. */
struct types_rules {
    bool is_safe;     /* strict or healthy: acknowledged writes are ordered */
    bool may_evict;   /* any key may vanish at any time */
    int64_t slack_ms; /* unless safe: by how much clocks may reorder writes */
    int64_t expiry_slack_ms;
};

void check_types(const struct types_history *history,
                 const struct types_rules *rules, struct verdict *verdict);
/* Print the operations on the key with that first name. */
void check_types_print(const struct types_history *history, const char *name);

#endif
