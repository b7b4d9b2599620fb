#include "coord/txn/cross_copies.h"

#include "base/err.h"
#include "redis/command/outbox.h"
#include "redis/command/txn/trial.h"

enum { COPY_BYTES_MAX = 4 << 20 }; /* of one transaction */
enum { SPLIT_ARGS_MAX = 3 };       /* name, key and value */

/* Count a copy that has changed, and had `room` before. */
static void
account(struct cross *cross, struct cross_key *key, size_t room)
{
    cross->copy_bytes -= room;
    key->has_copy &= cross->copy_bytes + key->copy.room <= COPY_BYTES_MAX;
    if (!key->has_copy) buf_deinit(&key->copy);
    cross->copy_bytes += key->copy.room;
}

void
cross_copies_read(struct cross *cross, const uint32_t *keys, uint32_t count,
                  struct wire_reader *reply)
{
    for (uint32_t i = 0; i < count; i++) {
        struct cross_key *key = &cross_keys(cross)[keys[i]];
        size_t room = key->copy.room;
        struct bytes copy;

        key->has_copy = cross_wants_copy(cross, keys[i]) && wire_u8(reply) != 0;
        if (!key->has_copy) continue;
        copy = branch_read_block(reply);
        key->copy.used = 0;
        key->has_copy = !reply->is_bad && copy.size <= TRIAL_BYTES_MAX &&
                        buf_add(&key->copy, copy.data, copy.size) == ERR_OK;
        account(cross, key, room);
    }
}

bool
cross_copies_run(struct cross *cross, struct cmd_call call,
                 struct cross_key *key, struct reply *reply)
{
    size_t room = key->copy.room;

    reply->proto = call.reply->proto;
    reply->most = 4 * (size_t)TRIAL_BYTES_MAX;
    call.reply = reply;
    call.wall_ms = cross->wall_ms;
    key->has_copy = key->has_copy && cmd_locate(&call, false) &&
                    trial_run(&call, &cross->limits, &key->copy);
    account(cross, key, room);
    return key->has_copy;
}

/* TTL, TYPE and the like are no use of a key, and a write runs again. */
static bool
is_use(const struct cmd_spec *spec)
{
    return !(spec->flags & CMD_WRITE) &&
           (!(spec->flags & CMD_HEAD) || strcmp(spec->group, "generic") != 0 ||
            strcmp(spec->name, "touch") == 0);
}

static bool
answer_step(struct cross *cross, const struct cmd_call *call,
            struct cross_step *step)
{
    struct cross_key *key = &cross_keys(cross)[*cross_keys_of(cross, step)];
    size_t mark = outbox_mark(call->env);
    struct buf outbox = {0};
    struct reply reply;

    if (step->keys != 1 || step->is_answered || !key->has_copy ||
        (step->needs_room && !cross_sites(cross)[step->site].has_room))
        return false;
    reply_init(&reply);
    step->is_answered = cross_copies_run(cross, *call, key, &reply);
    outbox_take(call->env, mark, &outbox);
    if (step->is_answered) {
        key->is_seen = true;
        key->has_read_copy |= is_use(call->spec);
        step->needs_room = false;
        step->reply = cross_keep(cross, &cross->answers, buf_bytes(&reply.out));
        step->outbox = cross_keep(cross, &cross->answers, buf_bytes(&outbox));
    }
    buf_deinit(&outbox);
    reply_deinit(&reply);
    return step->is_answered;
}

/* The same for one key's share of MGET, DEL and the like. */
static bool
answer_part(struct cross *cross, struct cmd_call call, struct cross_step *step)
{
    struct wire_reader reader =
        wire_reader(extent_bytes(&cross->log, step->args));
    struct bytes args[SPLIT_ARGS_MAX];

    if (step->arg_count > SPLIT_ARGS_MAX) return false;
    for (uint32_t i = 0; i < step->arg_count; i++)
        args[i] = wire_bytes(&reader);
    call.args = args;
    call.arg_count = step->arg_count;
    return answer_step(cross, &call, step);
}

bool
cross_copies_answer(struct cross *cross, const struct cmd_call *call)
{
    const struct cross_result *result =
        CROSS_ITEMS(cross_result, cross->results);
    struct cross_step *steps;

    if (!cross_is_running(cross)) return false;
    ASSERT(CROSS_COUNT(cross_result, cross->results) == 1);
    steps = &cross_steps(cross)[result->first_step];
    if (!result->is_split)
        return result->steps == 1 && (steps->site == CROSS_NOWHERE ||
                                      answer_step(cross, call, steps));
    for (uint32_t i = 0; i < result->steps; i++) {
        if (!answer_part(cross, *call, &steps[i])) return false;
    }
    return true;
}
