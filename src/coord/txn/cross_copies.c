#include "coord/txn/cross_copies.h"

#include "base/err.h"
#include "command/outbox.h"
#include "command/txn/trial.h"

void
cross_copies_read(struct cross *cross, const uint32_t *keys, uint32_t count,
                  struct wire_reader *reply)
{
    for (uint32_t i = 0; i < count; i++) {
        struct cross_key *key = &cross_keys(cross)[keys[i]];
        struct bytes copy;

        key->has_copy = cross_wants_copy(cross, keys[i]) && wire_u8(reply) != 0;
        if (!key->has_copy) continue;
        copy = branch_read_block(reply);
        key->copy.used = 0;
        key->has_copy = !reply->is_bad && copy.size <= TRIAL_BYTES_MAX &&
                        buf_add(&key->copy, copy.data, copy.size) == ERR_OK;
    }
}

static bool
answer_step(struct cross *cross, struct cmd_call call, struct cross_step *step,
            struct cross_key *key)
{
    size_t mark = outbox_mark(call.env);
    struct buf outbox = {0};
    struct reply reply;

    reply_init(&reply);
    reply.proto = step->proto;
    reply.most = 4 * (size_t)TRIAL_BYTES_MAX;
    call.reply = &reply;
    call.wall_ms = cross->wall_ms;
    key->has_copy = cmd_locate(&call, false) &&
                    trial_run(&call, &cross->limits, &key->copy);
    outbox_take(call.env, mark, &outbox);
    if (key->has_copy) {
        key->is_seen = step->is_answered = true;
        step->needs_room = false;
        step->reply = cross_keep(cross, &cross->answers, buf_bytes(&reply.out));
        step->outbox = cross_keep(cross, &cross->answers, buf_bytes(&outbox));
    }
    buf_deinit(&outbox);
    reply_deinit(&reply);
    return key->has_copy;
}

bool
cross_copies_answer(struct cross *cross, const struct cmd_call *call)
{
    const struct cross_result *result =
        CROSS_ITEMS(cross_result, cross->results);
    struct cross_step *step;
    struct cross_key *key;

    if (!cross_is_running(cross)) return false;
    ASSERT(CROSS_COUNT(cross_result, cross->results) == 1);
    if (result->steps != 1) return false;
    step = &cross_steps(cross)[result->first_step];
    if (step->site == CROSS_NOWHERE) return true;
    if (step->keys != 1 || step->is_answered) return false;
    key = &cross_keys(cross)[*cross_keys_of(cross, step)];
    return key->has_copy &&
           (!step->needs_room || cross_sites(cross)[step->site].has_room) &&
           answer_step(cross, *call, step, key);
}
