#include "redis/command/notify.h"

#include "base/memory.h"
#include "redis/command/attempt.h"
#include "redis/command/notify_rules.h"
#include "redis/command/outbox.h"
#include "redis/pubsub/hub.h"
#include "storage/store/collections/collection_view.h"
#include "storage/store/loss_context.h"
#include "storage/txn/key_set.h"

#include <stdlib.h>

enum { FEW_KEYS = 8 };

void
notify_event(struct cmd_call *call, enum events_class kind, const char *event,
             const struct store_key *key)
{
    struct cmd_env *env = call->env;
    struct buf *events = &env->handler_events;
    size_t mark = outbox_mark(env);
    struct bytes added;

    if (LIKELY(!(notify_listening(env) & kind))) return;
    notify_rules_put(call, kind, event, key);
    added = buf_rest(&env->outbox, mark);
    if (events->used >= added.size &&
        bytes_equal(added, buf_rest(events, events->used - added.size)))
        outbox_discard(env, mark);
    outbox_take(env, mark, events);
}

void
notify_miss(struct cmd_call *call, const struct store_key *key)
{
    notify_rules_put(call, EVENTS_MISS, "keymiss", key);
}

void
notify_flush(struct cmd_call *call)
{
    if (notify_listening(call->env) & HUB_TRACKING)
        (void)outbox_add(call, &(struct item){.type = ITEM_FLUSH});
}

struct sieve {
    const struct store *store;
    const struct key_set *committed;
};

static bool
passes(const void *self, const struct item *item)
{
    const struct sieve *sieve = self;
    struct store_key key;

    if (item->type == ITEM_EVENT && item->number == EVENTS_MISS)
        return sieve->committed == NULL;
    if (sieve->committed == NULL) return false;
    key = store_key(sieve->store, item->tag, item->name);
    return key_set_find(sieve->committed, &key) != KEY_SET_NONE;
}

void
notify_sift(struct cmd_env *env, size_t mark, const struct key_set *committed)
{
    const struct sieve sieve = {env->shared->store, committed};

    item_select(&env->outbox, mark, passes, &sieve);
}

/* ---- the command's keys ---- */

static void
list_keys(struct observation *seen)
{
    const struct cmd_call *call = seen->call;
    bool is_one = call->spec->key_shape == CMD_KEYS_ONE;
    uint32_t skipped =
        call->spec->flags & CMD_ATTEMPT ? ATTEMPT_PREFIX_ARGS : 0;
    uint32_t i;

    seen->args = call->args + skipped;
    seen->arg_count = call->arg_count - skipped;
    seen->spec = skipped ? cmd_find(seen->args, seen->arg_count) : call->spec;
    seen->after_keys = is_one ? (uint32_t)call->spec->key_first + 1
                              : call->key_args[seen->key_count - 1] + 1;
    seen->after_keys -= skipped;
    for (i = 0; i < seen->key_count; i++) {
        seen->keys[i] =
            (struct observed_key){.key = is_one ? call->key : call->keys[i]};
    }
}

static int
compare_keys(const void *one, const void *other)
{
    const struct observed_key *a = *(struct observed_key *const *)one;
    const struct observed_key *b = *(struct observed_key *const *)other;

    if (a->key.hash != b->key.hash) return a->key.hash < b->key.hash ? -1 : 1;
    return (a > b) - (a < b);
}

/* `order` has room for a pointer per key. */
static void
mark_repeats(struct observation *seen, struct observed_key **order)
{
    uint32_t i;

    for (i = 0; i < seen->key_count; i++)
        order[i] = &seen->keys[i];
    qsort(order, seen->key_count, sizeof(struct observed_key *), compare_keys);
    for (i = 1; i < seen->key_count; i++)
        order[i]->is_repeat = order[i]->key.hash == order[i - 1]->key.hash;
}

/* In a ring an absent key has a version too. This node may only lack its value.
 */
static void
look_at(const struct cmd_call *call, struct observed_key *key)
{
    const struct object *object = store_get(
        call->store, &key->key, STORE_NO_TOUCH | STORE_HEAD, call->wall_ms);
    uint64_t version = 0;

    if (object != NULL) {
        version = object_version(object);
    } else if (call->env->router != NULL) {
        version = store_watch(call->store, &key->key, call->wall_ms);
    }
    key->was_present = key->is_present;
    key->is_present = object != NULL;
    key->has_expiry = object != NULL && store_key_expiry_ms(object) != 0;
    key->is_changed = version != key->version;
    key->version = version;
}

static void
look_at_all(struct observation *seen)
{
    uint32_t i;

    for (i = 0; i < seen->key_count; i++)
        look_at(seen->call, &seen->keys[i]);
}

/* ---- reporting ---- */

static void
put_invalidations(struct observation *seen)
{
    struct item item = {.type = ITEM_INVALIDATE};
    uint32_t i;

    for (i = 0; i < seen->key_count; i++) {
        if (!seen->keys[i].is_changed || seen->keys[i].is_repeat) continue;
        item.tag = (uint8_t)seen->keys[i].key.db;
        item.name = seen->keys[i].key.name;
        if (!outbox_add(seen->call, &item)) notify_flush(seen->call);
    }
}

/* The keys that SORT looks up are only read, so no undo brings them back. */
bool
notify_defer_expiry(const struct store *store, uint32_t slot,
                    const struct item *event)
{
    const struct observation *seen = store_loss_context(store, slot);
    bool is_own;

    if (seen == NULL) return false;
    is_own = !(seen->call->spec->flags & CMD_CLAIMS);
    for (uint32_t i = 0; i < seen->key_count && !is_own; i++)
        is_own = bytes_equal(seen->keys[i].key.name, event->name);
    return is_own && outbox_add(seen->call, event);
}

static void
defer_expiries(struct observation *seen, bool defers)
{
    for (uint32_t i = 0; seen->call->nest != NULL && i < seen->key_count; i++)
        store_set_loss_context(seen->call->store, seen->keys[i].key.slot,
                               defers ? seen : NULL);
}

static void
observe(struct observation *seen, void (*run)(struct cmd_call *call))
{
    struct cmd_call *call = seen->call;
    struct cmd_env *env = call->env;
    uint32_t errors = call->reply->errors;

    defer_expiries(seen, true);
    look_at_all(seen);
    env->handler_events.used = 0;
    run(call);
    look_at_all(seen);
    defer_expiries(seen, false);
    seen->has_failed = call->reply->errors > errors;
    if (seen->has_failed) env->handler_events.used = 0;
    if (seen->listening & HUB_TRACKING) put_invalidations(seen);
    if (seen->listening & (EVENTS_ALL | EVENTS_NEW)) notify_rules_apply(seen);
    buf_deinit(&env->handler_events);
}

/* The commands inside a script or transaction are observed one by one. */
static bool
is_observed(const struct cmd_spec *spec)
{
    return spec->key_shape != CMD_KEYS_NONE && !(spec->flags & CMD_NESTS) &&
           (spec->flags & CMD_WRITE) && cmd_stands_for_client(spec);
}

void
notify_run(struct cmd_call *call, void (*run)(struct cmd_call *call))
{
    struct observed_key few[FEW_KEYS], *few_order[FEW_KEYS],
        **order = few_order;
    struct observation seen = {
        .call = call,
        .keys = few,
        .key_count =
            call->spec->key_shape == CMD_KEYS_ONE ? 1 : call->key_count,
        .listening = notify_listening(call->env)};

    if (!is_observed(call->spec) || seen.key_count == 0) {
        run(call);
        return;
    }
    if (seen.key_count > FEW_KEYS) {
        size_t room = seen.key_count;

        seen.keys = mem_try(room * sizeof(*seen.keys));
        order = mem_try(room * sizeof(struct observed_key *));
    }
    if (seen.keys != NULL && order != NULL) {
        list_keys(&seen);
        if (seen.key_count > 1) mark_repeats(&seen, order);
        observe(&seen, run);
    } else {
        run(call);
        notify_flush(call);
    }
    if (seen.keys != few) mem_free(seen.keys);
    if (order != few_order) mem_free(order);
}
