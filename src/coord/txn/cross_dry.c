#include "coord/txn/cross_dry.h"

#include "coord/txn/cross_ahead.h"
#include "coord/txn/cross_copies.h"
#include "coord/txn/cross_short.h"
#include "redis/command/outbox.h"
#include "redis/command/txn/packed.h"
#include "storage/store/reclaim.h"

enum {
    DRY_RUNS_MAX = 2,
    /* The budget allows for 50 ms of Lua code, or 8,000 new keys. */
    WORK_MAX = 100 * 1000,
    WORK_OF_PAUSE = 2000,
    WORK_OF_KEY = 10,
    NAME_BYTES_PER_WORK = 32,
    BULK_KEYS = 500, /* in one command; they cost more than its round trip */
};

static void
spend(struct cross *cross, uint32_t work)
{
    cross->dry_work += work;
    if (cross->dry_work > WORK_MAX) cross_abandon(cross, CROSS_RESTART);
}

static bool
has_unleased_key(const struct cross *cross, const struct cmd_call *call)
{
    uint32_t count;
    const struct store_key *keys = cmd_located_keys(call, &count);

    for (uint32_t i = 0; i < count; i++) {
        uint32_t at = key_set_find(&cross->key_set, &keys[i]);

        if (at == KEY_SET_NONE || !cross_keys(cross)[at].is_leased) return true;
    }
    return false;
}

/* A contended key would restart the script anyway. */
static bool
has_missed_enough(struct cross *cross, const struct cmd_call *call)
{
    return call->key_count < BULK_KEYS && has_unleased_key(cross, call) &&
           (++cross->misses > 1 ||
            cross_short_is_contended(cross->coord, call->key.hash));
}

/* A node with values on disk runs nothing on copies (trial.c). */
static bool
begin(struct cross *cross, const struct cmd_call *call)
{
    if (cross->has_committed || cross->dry_runs == DRY_RUNS_MAX ||
        coord_is_alone(cross->coord) || store_external_count(call->store) > 0 ||
        !(cross_ahead_is_looping(cross, call) ||
          has_missed_enough(cross, call)))
        return false;
    cross->misses = 0;
    cross->dry_runs++;
    cross->nest.is_dry = true;
    cross->steps.used = cross->first_pending = 0;
    cross_tell_sites(cross, false);
    return true;
}

/* Return NULL if the attempt was abandoned. */
static struct cross_key *
use_key(struct cross *cross, const struct store_key *name)
{
    uint32_t at = cross_add_key(cross, name);
    struct cross_key *key;

    if (at == KEY_SET_NONE) return NULL;
    key = &cross_keys(cross)[at];
    if (!key->is_leased && !key->is_seen) {
        key->has_copy = true; /* an empty one, so the key is absent */
        spend(cross,
              WORK_OF_KEY + (uint32_t)(name->name.size / NAME_BYTES_PER_WORK));
    }
    key->is_seen = true;
    return key;
}

static bool
run_on_copy(struct cross *cross, const struct cmd_call *call,
            struct cross_key *key)
{
    struct metrics *metrics = &call->env->metrics;
    uint64_t hits = metric_get(&metrics->keyspace_hits);
    uint64_t misses = metric_get(&metrics->keyspace_misses);
    size_t events = outbox_mark(call->env);
    struct reply reply;

    reply_init(&reply);
    if (cross_copies_run(cross, *call, key, &reply))
        reply_raw(call->reply, buf_bytes(&reply.out));
    reply_deinit(&reply);
    outbox_discard(call->env, events);
    metrics->keyspace_hits = hits;
    metrics->keyspace_misses = misses;
    return key->has_copy;
}

/* A wrong guess costs no more than the keys that the dry run then misses. */
static void
guess_reply(const struct cmd_call *call, uint32_t key_count)
{
    const char *name = call->spec->name;

    if (call->spec->merge == CMD_MERGE_BY_KEY) {
        reply_array(call->reply, key_count);
        for (uint32_t i = 0; i < key_count; i++)
            reply_null(call->reply);
    } else if (strcmp(name, "get") == 0) {
        reply_null(call->reply);
    } else if (key_count > 1 && (call->spec->flags & CMD_READONLY) &&
               strstr(call->spec->group, "set") != NULL &&
               strstr(name, "card") == NULL) {
        reply_array(call->reply, 0); /* SUNION, ZINTER and the like */
    } else {
        reply_int(call->reply, 0);
    }
}

static void
run_keyless(struct cross *cross, struct cmd_call *call)
{
    if (!packed_is_harmless(call->spec)) {
        cross_abandon(cross, CROSS_RESTART);
    } else if (call->spec->flags & CMD_PUBSUB) {
        guess_reply(call, 0);
    } else {
        call->spec->run(call);
    }
}

bool
cross_dry_run(struct cross *cross, struct cmd_call *call)
{
    uint32_t count;
    const struct store_key *keys = cmd_located_keys(call, &count);
    struct cross_key *key = NULL;

    if (!cross->nest.is_dry && !begin(cross, call)) return false;
    spend(cross, 1);
    for (uint32_t i = 0; i < count && cross_is_running(cross); i++)
        key = use_key(cross, &keys[i]);
    /* trial_run() does not wait for another thread. */
    while (count == 1 && cross_is_running(cross) &&
           store_is_locked(call->store, call->key.slot)) {
        spend(cross, WORK_OF_PAUSE);
        cross_sleep(cross, 1);
    }
    if (count == 0) {
        run_keyless(cross, call);
    } else if (count > 1 || key == NULL || !run_on_copy(cross, call, key)) {
        if (count == 1 && cross_ahead_guess(cross, call)) {
            spend(cross, WORK_OF_KEY);
        } else {
            guess_reply(call, count);
        }
    }
    return true;
}

void
cross_dry_pause(struct cross *cross)
{
    if (cross->nest.is_dry) spend(cross, WORK_OF_PAUSE);
}

void
cross_dry_end(struct cross *cross)
{
    struct key_set names = cross->key_set;
    struct buf keys = cross->keys;

    ASSERT(!cross->has_committed && cross->steps.used == 0);
    cross_drop_copies(cross);
    cross->key_set = (struct key_set){0};
    cross->keys = (struct buf){0};
    cross_revive(cross);
    cross_add_declared_keys(cross);
    for (uint32_t i = 0; i < names.count; i++) {
        if (CROSS_ITEMS(cross_key, keys)[i].is_seen)
            (void)cross_add_key(cross, &names.keys[i]);
    }
    key_set_deinit(&names);
    buf_deinit(&keys);
    cross->has_guesses = true;
    cross_abandon(cross, CROSS_RESTART);
}

void
cross_dry_check_leases(struct cross *cross)
{
    if (!cross->has_guesses || cross->ending == CROSS_RESTART) return;
    cross->has_guesses = false;
    if (cross_is_running(cross)) return;
    cross_revive(cross);
    cross_forget_keys(cross);
    cross_abandon(cross, CROSS_RESTART);
}
