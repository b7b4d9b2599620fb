/*
 * effects.h - limit the memory that a command or transaction takes as it runs.
 *
 * maxmemory is checked before it starts, and nothing can be evicted while it
 * holds its slots. Until it commits, it also buffers commands, staged keys, log
 * frames, change sets and messages. script-max-memory limits those buffers, and
 * how far its writes may take the store past maxmemory.
 *
 * A command that needs far more memory than its arguments draws on the node's
 * *budget*, which all workers share. That is the free part of maxmemory plus a
 * headroom: a fifth of maxmemory, at least 16 MiB and at most
 * script-max-memory. The default maxmemory leaves a quarter of itself free in a
 * container. An evicting cache is always full, so its parsers and replies may
 * use half of the container's memory beyond maxmemory, if that is more.
 *
 * Redis's own commands *borrow* from the budget. Redis never refuses them, so
 * their headroom is four fifths of that memory, with any policy.
 */
#ifndef REDIS_COMMAND_TXN_EFFECTS_H
#define REDIS_COMMAND_TXN_EFFECTS_H

#include "base/base.h"

#define EFFECTS_TEXT                                                           \
    "ERR the transaction's effects exceed script-max-memory; nothing was "     \
    "written"

struct cmd_call;
struct cmd_env;

/* Follows the size of some buffers. A zeroed one is ready. */
struct effects_meter {
    size_t last, largest_rise;
};

/* Of the commands that a worker runs under one set of slot locks. */
struct effects {
    struct effects_meter buffers;
    int64_t data_bytes;   /* of the store, before the first of them */
    uint64_t saved_bytes; /* by compression, likewise */
    size_t limit;
    uint64_t expanded_bytes; /* see expansion.h */
    bool was_overfull;       /* the node, before the first of them */
    bool has_refused;        /* a write, for lack of memory */
    struct effects_loan {    /* of the running handler */
        uint64_t needed, reserved;
        uint64_t budget; /* when it first reserved */
    } loan;
};

/* Without a script, a transaction may also keep the commands that it queued. */
size_t effects_limit(const struct cmd_env *env, bool is_script);
/* Return true if `bytes` is within the limit. Call it between commands. The
 * largest command does not count, so that a value of any size can be moved. */
bool effects_fit(struct effects_meter *meter, size_t bytes, size_t limit);

/* Start env->effects. The slots are locked. */
void effects_begin(const struct cmd_call *call, bool is_script);
/* Return true if the buffers of those slots, and `more` bytes, fit. */
bool effects_have_room(const struct cmd_call *call, size_t more);
/* Return false if the command would add data, and those before it have already
 * added too much. After any refusal, return false for every write: a DEL might
 * remove the source of a failed copy. */
bool effects_may_grow(const struct cmd_call *call);

/* Return what is left of the budget, which is enough for a small value. */
uint64_t effects_available(const struct cmd_call *call);
/* Take temporary memory from the budget, or return false. With `adds_data`,
 * what the store uses above maxmemory counts too. */
WARN_UNUSED bool effects_reserve(const struct cmd_call *call, uint64_t bytes,
                                 bool adds_data);
void effects_release(const struct cmd_call *call, uint64_t bytes);
/* Take a parser's memory, or return false. Large parsers wait for each other,
 * so lock no slot until *taken is passed to effects_end_parse(). */
WARN_UNUSED bool effects_begin_parse(const struct cmd_call *call,
                                     uint64_t bytes, uint64_t *taken);
void effects_end_parse(const struct cmd_call *call, uint64_t taken);

/* Count `bytes` more for the running handler, or return false if the budget
 * lacks them. The handler calls effects_repay() before it returns. */
WARN_UNUSED bool effects_borrow(const struct cmd_call *call, uint64_t bytes);
/* The same for bytes of a new value, and their copies for the followers. */
WARN_UNUSED bool effects_borrow_value(const struct cmd_call *call,
                                      uint64_t bytes);
void effects_repay(const struct cmd_call *call);

#endif
