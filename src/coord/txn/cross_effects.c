/*
 * The steps are compacted whenever they have doubled, so that takes linear time
 * overall.
 */
#include "coord/txn/cross_effects.h"

#include "redis/command/container.h"
#include "redis/command/notify.h"
#include "redis/pubsub/hub.h"

enum { COMPACT_FROM_BYTES = 256 * 1024, SIFT_FROM_BYTES = 8 * 1024 * 1024 };

static size_t
step_bytes(const struct cross *cross)
{
    return cross->log.used + cross->steps.used + cross->step_keys.used;
}

/* Walk backwards. A key has the mark while no later step needs its value. */
static void
find_needless_writes(struct cross *cross)
{
    uint32_t mark = ++cross->mark, at, i;

    for (at = cross_step_count(cross); at > 0; at--) {
        struct cross_step *step = &cross_steps(cross)[at - 1];
        const uint32_t *keys = cross_keys_of(cross, step);
        bool is_needed = false;

        for (i = 0; i < step->keys; i++)
            is_needed |= cross_keys(cross)[keys[i]].mark != mark;
        step->is_write &= is_needed;
        for (i = 0; i < step->keys && step->is_write; i++)
            cross_keys(cross)[keys[i]].mark = step->is_overwrite ? mark : 0;
    }
}

/* Twins share their arguments and keys, and are kept or dropped together. */
static void
keep_writes(struct cross *cross)
{
    struct cross_step *steps = cross_steps(cross);
    struct buf log = {0}, keys = {0};
    uint32_t kept = 0, i;

    for (i = 0; i < cross_step_count(cross) && cross_is_running(cross); i++) {
        struct cross_step step = steps[i];

        if (!step.is_write) continue;
        if (step.is_twin) {
            step.args = steps[kept - 1].args;
            step.first_key = steps[kept - 1].first_key;
        } else {
            step.args =
                cross_keep(cross, &log, extent_bytes(&cross->log, step.args));
            step.first_key = (uint32_t)(keys.used / sizeof(uint32_t));
            (void)cross_append(cross, &keys, cross_keys_of(cross, &steps[i]),
                               step.keys * sizeof(uint32_t));
        }
        step.imports =
            cross_keep(cross, &log, extent_bytes(&cross->log, step.imports));
        steps[kept++] = step;
    }
    buf_deinit(&cross->log);
    buf_deinit(&cross->step_keys);
    cross->log = log;
    cross->step_keys = keys;
    cross->steps.used = kept * sizeof(*steps);
    cross->first_pending = kept;
}

/* Keyspace events come from the commit, so they need every step. */
bool
cross_effects_are_due(const struct cross *cross)
{
    return step_bytes(cross) >
               COMPACT_FROM_BYTES + 2 * cross->compacted_bytes &&
           !(notify_listening(cross->coord->env) & ~(uint32_t)HUB_TRACKING);
}

void
cross_effects_compact(struct cross *cross)
{
    if (!cross_is_running(cross)) return;
    ASSERT(cross->results.used == 0);
    find_needless_writes(cross);
    keep_writes(cross);
    cross->compacted_bytes = step_bytes(cross);
}

static bool
may_be_heard(const void *cross, const struct item *item)
{
    const struct coord *coord = ((const struct cross *)cross)->coord;

    return item->type != ITEM_MESSAGE || item->tag == MESSAGE_RESULT ||
           hub_may_be_heard(coord->env->shared->hub, item_kind(item),
                            item->name);
}

/* A last resort: a client that subscribes before the commit misses them. */
static void
drop_unheard_messages(struct cross *cross)
{
    struct hub *hub = cross->coord->env->shared->hub;

    hub_activate(hub);
    while (hub_is_syncing(hub) && cross_is_running(cross))
        cross_sleep(cross, 1);
    item_select(&cross->outbox, 0, may_be_heard, cross);
    cross->sifted_bytes = cross->outbox.used;
}

void
cross_effects_check(struct cross *cross)
{
    size_t limit =
        effects_limit(cross->coord->env, cross->flags & BRANCH_SCRIPT);

    if (!cross_is_running(cross)) return;
    if (cross->outbox.used >
        2 * cross->sifted_bytes + min_u64(limit / 2, SIFT_FROM_BYTES))
        drop_unheard_messages(cross);
    if (!effects_fit(&cross->effects,
                     step_bytes(cross) + cross->keys.used + cross->outbox.used,
                     limit))
        cross_too_large(cross);
}

uint64_t
cross_effects_written_bytes(const struct cross *cross)
{
    uint64_t bytes = 0;

    for (uint32_t i = 0; i < cross_step_count(cross); i++) {
        const struct cross_step *step = &cross_steps(cross)[i];

        if (step->is_write && !step->is_twin)
            bytes += step->args.size + step->imports.size;
    }
    return bytes;
}

void
cross_effects_check_commit(struct cross *cross)
{
    struct cmd_env *env = cross->coord->env;
    uint64_t copies = CROSS_COMMIT_COPIES + (env->router != NULL), bytes;

    if (!(cross->flags & BRANCH_SCRIPT) || !cross_is_running(cross)) return;
    bytes = cross_effects_written_bytes(cross);
    if (bytes > CONTAINER_LARGE && !container_admit(env, copies * bytes, bytes))
        cross_answer(cross, BYTES_LIT("-" CONTAINER_SCRIPT_TEXT "\r\n"));
}
