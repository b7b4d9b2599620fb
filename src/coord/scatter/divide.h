/*
 * divide.h - divide a command into parts that each need only one node, and join
 * their replies. Windows and series make the parts take effect together.
 *
 * MGET, MSET, DEL and the like are divided by key, and a transaction by
 * command. Any other command is one part.
 */
#ifndef COORD_SCATTER_DIVIDE_H
#define COORD_SCATTER_DIVIDE_H

#include "coord/state.h"

struct divider {
    /* Keys of one group may share a part. All keys of a set are in one. */
    uint64_t (*group_of)(void *self, uint32_t slot);
    /* The part is located, and has at most UINT8_MAX arguments if it was
     * divided by key. It borrows from the stack. */
    void (*add)(void *self, struct cmd_call *part, uint64_t group);
    /* A watched key is a part too. */
    void (*watch)(void *self, const struct store_key *key,
                  struct watch_token token);
    void *self;
};

/* MGET, MSET, DEL or the like, with only some of its keys. */
struct key_share {
    struct cmd_call call;
    struct store_key keys[UINT8_MAX];
    struct bytes args[UINT8_MAX];
};

static inline void
key_share_begin(struct key_share *share, const struct cmd_call *whole)
{
    share->args[0] = whole->args[0];
    share->call = *whole;
    share->call.args = share->args;
    share->call.keys = share->keys;
    share->call.arg_count = 1;
    share->call.key_count = 0;
}

/* Add key number `at` with its arguments. Return false if it does not fit. */
static inline bool
key_share_add(struct key_share *share, const struct cmd_call *whole,
              uint32_t at)
{
    uint32_t step = (uint32_t)whole->spec->key_step;
    struct cmd_call *call = &share->call;

    if (call->arg_count + step > ARRAY_LEN(share->args)) return false;
    if (call->key_count == 0) call->key = whole->keys[at];
    share->keys[call->key_count++] = whole->keys[at];
    for (uint32_t i = 0; i < step; i++)
        share->args[call->arg_count++] = whole->args[1 + at * step + i];
    return true;
}

/* Make the located call of an item, with the proxy as its client. Return false
 * without memory. */
WARN_UNUSED bool divide_locate(struct coord *coord,
                               const struct queue_item *item,
                               struct cmd_call *call);
/* Return true if a batch could hold each part of a located call, but for its
 * size. Unless `user` is NULL, it must be allowed a transaction's commands. */
bool divide_is_possible(const struct coord *coord, const struct cmd_call *call,
                        const struct user *user);
/* Hand over the parts of such a call, and append how to join their replies. */
void divide(const struct cmd_call *call, const struct divider *divider,
            struct buf *plan);
/* Append the client's reply. This consumes the parts' `replies`. */
void divide_join(struct bytes plan, struct bytes *replies, struct buf *out);

#endif
