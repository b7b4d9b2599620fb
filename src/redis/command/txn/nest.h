/*
 * nest.h - what carries out the commands of nested.h.
 *
 * A command first runs in a local nest (local_nest.c): under slot locks, in one
 * go, with an undo log. If it needs another node, or runs for too long, it is
 * undone and the coordinator runs it in a nest of its own (coord/txn/cross.h).
 */
#ifndef REDIS_COMMAND_TXN_NEST_H
#define REDIS_COMMAND_TXN_NEST_H

#include "redis/command/command.h"
#include "storage/txn/nest_limits.h"

struct nest;

struct nest_ops {
    /* Run a command that has passed its gates, and append its reply. */
    void (*run)(struct nest *nest, struct cmd_call *call);
    /* See nested_claim(). */
    bool (*claim)(struct nest *nest, const struct store_key *key);
    void (*pause)(struct nest *nest, bool must_wait);
    /* Undo what the innermost script has done. */
    void (*roll_back)(struct nest *nest);
    struct timeline (*timeline)(struct nest *nest);
    /* Return the size of its writes so far, without those that it overwrote. */
    uint64_t (*written_bytes)(struct nest *nest);
    uint32_t commit_copies; /* of those, before they are stored and sent */
};

struct nest {
    const struct nest_ops *ops;
    /* If set, they replace this node's, so that a rerun has the same effect. */
    const struct nest_limits *limits;
    uint32_t refused_when_full; /* see nested_refuse_when_full() */
    bool is_abandoned;     /* nothing more is run, and the reply is dropped */
    bool is_dry;           /* see nested_is_dry() */
    bool has_read_setting; /* see data_setting() */
    bool is_decided; /* other sets commit, so the budget must refuse nothing */
    /* A step cannot be rolled back. SCRIPT KILL reads this on any thread. */
    _Atomic bool has_committed;
};

static inline struct nest_limits
nest_limits_here(const struct cmd_env *env)
{
    const struct settings *settings = env->shared->settings;

    return (struct nest_limits){
        .maxmemory = (uint64_t)settings_int(settings, SETTING_MAXMEMORY),
        .bulk_bytes =
            (uint64_t)settings_int(settings, SETTING_PROTO_MAX_BULK_LEN)};
}

static inline struct nest_limits
nest_limits_of(const struct cmd_call *call)
{
    return call->nest != NULL && call->nest->limits != NULL
               ? *call->nest->limits
               : nest_limits_here(call->env);
}

/* Call the handler of a script whose call->nest is set. */
void nest_run_script(struct cmd_call *call);

/* Before the command's slots are locked: make room for its writes. */
void local_nest_prepare(struct cmd_call *call);
/* Instead, for a script in a KULA.BATCH, which has checked the memory and
 * locked its slots. Undeclared keys are appended to those of the batch, and
 * stay valid until the worker's next batch or script. */
void local_nest_join(struct cmd_call *call, struct cmd_call *batch,
                     bool is_first);
/* Call the handler of a command with CMD_ANY_KEYS. If it is abandoned, nothing
 * has changed, and it ends as CMD_NEEDS_SLOTS or CMD_SPANNING, or replies
 * OOM. Undeclared keys are appended to call->keys, until local_nest_forget().
 */
void local_nest_run(struct cmd_call *call);
void local_nest_forget(struct cmd_call *call);
/* Return true if the worker's last such command has asked for an undeclared
 * key.
 */
bool local_nest_has_met_key(const struct cmd_env *env);
/* The same for KEYS, SCAN, DBSIZE and RANDOMKEY, which also count as a key. */
bool local_nest_has_met_listing(const struct cmd_env *env);
void local_nest_free(struct local_nest *local);

#endif
