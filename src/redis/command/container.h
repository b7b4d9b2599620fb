/*
 * container.h - keep large requests and scripts within the node's container.
 *
 * maxmemory limits the data. The copies that a large value needs on its way
 * must fit between that and the memory limit of the container or machine:
 *
 *     a client's request   while it arrives               session/session.c
 *     a peer's request     before its frame is stored     coord/proxy.h
 *     a write              before it runs                 gates.c
 *     a script             as its heap and writes grow    script/run.c
 *
 * Each is judged by what the node uses at that moment, and is refused without
 * effect. A follower cannot refuse an entry, so its primary also judges by the
 * memory that the other owners report (node/peer_memory.h).
 *
 * Everything fits if client-query-buffer-limit was set.
 */
#ifndef REDIS_COMMAND_CONTAINER_H
#define REDIS_COMMAND_CONTAINER_H

#include "redis/command/command.h"

/* Nothing of this size or less is checked. */
enum { CONTAINER_LARGE = 1 << 20 };

#define CONTAINER_OOM_TEXT                                                     \
    "OOM not enough free memory for the copies of so large a request"
#define CONTAINER_SCRIPT_TEXT                                                  \
    "OOM not enough free memory for the script; its writes were undone"

/* Return the memory that is free now, including `held` bytes that the caller
 * has filled, or INT64_MAX without a limit. It would like `wanted`. This
 * measures the process, so call it at most once for each megabyte of work. */
uint64_t container_room(const struct cmd_env *env, uint64_t held,
                        uint64_t wanted);

struct container_figures {
    uint64_t limit_bytes; /* 0: there is none */
    uint64_t room_bytes;  /* what the node's data leaves of that */
};

struct container_figures container_own_figures(const struct cmd_env *env);

/* Return true if this node has memory for the copies of a SET that is still
 * arriving. It is an estimate, and cheap enough for each piece. `held` bytes
 * are allocated for it already. */
bool container_may_receive(const struct cmd_env *env, uint64_t bytes,
                           uint64_t held);
/* Return true if all copies of such a SET fit, on every owner. */
bool container_fits_write(const struct cmd_env *env, uint64_t bytes,
                          uint64_t held);
/* The same for a request that stores nothing, such as a read or a DEL. */
bool container_fits_request(const struct cmd_env *env, uint64_t bytes);

/* Return true if a buffer of `bytes` can grow, which may copy them. */
bool container_admit_move(struct cmd_env *env, uint64_t bytes);

/* Return how many copies a command makes of its arguments, beside its entry. */
uint64_t container_copies_of(const struct cmd_spec *spec);
/* Return true if a write that is about to run can allocate `more` bytes here,
 * and the followers can take an entry of `entry_bytes`. Other workers then
 * leave that space until this one's turn ends. */
bool container_admit(struct cmd_env *env, uint64_t more, uint64_t entry_bytes);
/* The same for a script, which has `stored` bytes of its entry in the store. */
bool container_admit_stored(struct cmd_env *env, uint64_t more,
                            uint64_t entry_bytes, uint64_t stored);
/* The same for a command with `bytes` of arguments, which are in memory. */
bool container_admit_call(const struct cmd_call *call, uint64_t bytes);

static inline void
container_end_turn(struct cmd_env *env)
{
    atomic_store_explicit(&env->promised_bytes, 0, memory_order_relaxed);
}

#endif
