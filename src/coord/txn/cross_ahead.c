/*
 * Calls are recorded from the start of the script, each as
 *
 *     u8 database | u8 protocol | varint count | bytes argument...
 *
 * So an attempt follows the prediction while its record is a prefix of it. A
 * record ends before the first command that is not one step on one key.
 */
#include "coord/txn/cross_ahead.h"

#include "coord/txn/cross_effects.h"
#include "coord/txn/cross_plan.h"
#include "coord/txn/cross_stage.h"
#include "redis/command/txn/nested.h"
#include "redis/command/txn/packed.h"

enum {
    /* Fewer round trips are not worth the risk of a restart. */
    ROUND_TRIPS_LEAST = 6,
    RECORD_BYTES_MAX = 2 << 20,
    CALL_HEAD_BYTES = 7, /* at most */
    GUESS_BYTES_MAX = 4096,
};

static bool
is_remote(const struct cross *cross, uint32_t site)
{
    return site != CROSS_NOWHERE &&
           cross_sites(cross)[site].number != coord_self(cross->coord);
}

/* ---- Guessing ---- */

/* Return the command's entry, else an unused one, else the least used one. */
static struct cross_repeat *
repeat_for(struct cross *cross, const struct cmd_spec *spec)
{
    struct cross_repeat *all = cross->ahead.repeats, *least = all;

    for (size_t i = 0; i < ARRAY_LEN(cross->ahead.repeats); i++) {
        if (all[i].spec == spec || all[i].spec == NULL) return &all[i];
        if (all[i].round_trips < least->round_trips) least = &all[i];
    }
    return least;
}

void
cross_ahead_note_staged(struct cross *cross, const struct cmd_call *call)
{
    struct cross_repeat *repeat = repeat_for(cross, call->spec);
    const struct cross_step *step;
    struct bytes reply;

    if (!cross_is_running(cross) || !cross->ahead.is_recording) return;
    step = &cross_steps(cross)[cross_step_count(cross) - 1];
    reply = extent_bytes(&cross->answers, step->reply);
    /* A write that returns data, such as a pop, returns other data next time.
     */
    if (reply.size == 0 || reply.size > GUESS_BYTES_MAX ||
        ((call->spec->flags & CMD_WRITE) && reply.data[0] != ':' &&
         reply.data[0] != '+'))
        return;
    if (repeat->spec != call->spec) repeat->round_trips = 0;
    repeat->spec = call->spec;
    repeat->hash = call->key.hash;
    repeat->round_trips += is_remote(cross, step->site);
    repeat->reply.used = 0;
    buf_must_add(&repeat->reply, reply.data, reply.size);
}

bool
cross_ahead_is_looping(struct cross *cross, const struct cmd_call *call)
{
    const struct cross_repeat *repeat = repeat_for(cross, call->spec);

    return cross->ahead.is_recording && repeat->spec == call->spec &&
           repeat->round_trips >= ROUND_TRIPS_LEAST;
}

bool
cross_ahead_guess(struct cross *cross, const struct cmd_call *call)
{
    const struct cross_repeat *repeat = repeat_for(cross, call->spec);

    /* A write mostly reports success, but a read says little about other keys.
     */
    if (repeat->spec != call->spec ||
        (!(call->spec->flags & CMD_WRITE) && repeat->hash != call->key.hash &&
         repeat->round_trips < ROUND_TRIPS_LEAST))
        return false;
    reply_raw(call->reply, buf_bytes(&repeat->reply));
    return true;
}

/* ---- Staging the prediction ---- */

/* Turn `call` into the next predicted one, and return its key. Return NULL at
 * the end, or if it cannot be staged along with the earlier ones. */
static const struct cross_key *
next_call(struct cross *cross, struct wire_reader *calls, struct cmd_call *call)
{
    struct bytes args;
    uint32_t key;

    if (wire_is_done(calls) || wire_u8(calls) != call->client->db ||
        wire_u8(calls) != call->reply->proto)
        return NULL;
    call->arg_count = (uint32_t)wire_varint(calls);
    args.data = calls->at;
    for (uint32_t i = 0; i < call->arg_count; i++)
        (void)wire_bytes(calls);
    args.size = (size_t)(calls->at - args.data);
    if (!op_decode_args(cross->coord, args, call->arg_count)) return NULL;
    call->args = cross->coord->args;
    call->spec = cmd_find(call->args, call->arg_count);
    if (!cmd_locate(call, false)) return NULL;
    key = key_set_find(&cross->key_set, &call->key);
    return key != KEY_SET_NONE && cross_keys(cross)[key].is_leased
               ? &cross_keys(cross)[key]
               : NULL;
}

static bool
needs_round_trip(const struct cross *cross, const struct cross_key *key)
{
    return key != NULL && !key->has_copy && is_remote(cross, key->site);
}

/* Past round trips count too, because values can outgrow their copies. */
static bool
is_worth_staging(struct cross *cross, struct wire_reader calls,
                 struct cmd_call call)
{
    const struct cross_key *key = next_call(cross, &calls, &call);
    uint32_t count;

    if (!needs_round_trip(cross, key)) return false;
    count = ++cross->ahead.round_trips;
    while (count < ROUND_TRIPS_LEAST &&
           (key = next_call(cross, &calls, &call)) != NULL)
        count += needs_round_trip(cross, key);
    return count >= ROUND_TRIPS_LEAST;
}

static void
restart_without_prediction(struct cross *cross)
{
    cross->ahead.is_given_up = true;
    cross_abandon(cross, CROSS_RESTART);
}

static void
stage_calls(struct cross *cross, struct wire_reader calls, struct cmd_call call)
{
    struct cross_ahead *ahead = &cross->ahead;
    uint32_t first = cross_step_count(cross);
    struct reply all;

    ASSERT(!cross->has_committed && cross->results.used == 0);
    ahead->replies.used = 0;
    while (cross_is_running(cross) && next_call(cross, &calls, &call) != NULL) {
        cross_plan_step(cross, &call, &call.key);
        cross_effects_check(cross);
    }
    cross_stage(cross, NULL, 0);
    for (uint32_t i = first;
         i < cross_step_count(cross) && cross_is_running(cross); i++) {
        const struct cross_step *step = &cross_steps(cross)[i];

        if (cross_reserve(cross, &ahead->replies, step->reply.size))
            wire_put_bytes(&ahead->replies,
                           extent_bytes(&cross->answers, step->reply));
    }
    ahead->unused = wire_reader(buf_bytes(&ahead->replies));
    reply_init(&all);
    cross_reply(cross, &all); /* for their events and errors */
    reply_deinit(&all);
    /* The error may be that of a command which the script would never call. */
    if (cross->ending != CROSS_ANSWERED) return;
    cross_revive(cross);
    restart_without_prediction(cross);
}

/* ---- Following the script ---- */

/* Return true if the call is the next predicted one. */
static bool
record(struct cross *cross, const struct cmd_call *call, uint32_t key_count)
{
    struct cross_ahead *ahead = &cross->ahead;
    struct buf *out = &ahead->called;
    size_t start = out->used;

    if (key_count != 1 || (call->spec->flags & (CMD_ANY_KEYS | CMD_OTHER_DB)) ||
        start + op_args_bytes(call) > RECORD_BYTES_MAX ||
        buf_reserve(out, CALL_HEAD_BYTES + op_args_bytes(call)) != ERR_OK) {
        ahead->is_recording = false;
        return false;
    }
    wire_put_u8(out, (uint8_t)call->client->db);
    wire_put_u8(out, call->reply->proto);
    wire_put_varint(out, call->arg_count);
    for (uint32_t i = 0; i < call->arg_count; i++)
        wire_put_bytes(out, call->args[i]);
    return out->used <= ahead->predicted.used &&
           memcmp(out->data + start, ahead->predicted.data + start,
                  out->used - start) == 0;
}

static bool
has_unused_replies(const struct cross *cross)
{
    return !wire_is_done(&cross->ahead.unused);
}

bool
cross_ahead_answer(struct cross *cross, struct cmd_call *call)
{
    struct cross_ahead *ahead = &cross->ahead;
    size_t start = ahead->called.used;
    uint32_t count;

    (void)cmd_located_keys(call, &count);
    if (!ahead->is_recording || (count == 0 && packed_is_harmless(call->spec)))
        return false;
    if (!record(cross, call, count) || cross->nest.is_dry) {
        ahead->predicted.used = 0;
        if (has_unused_replies(cross)) restart_without_prediction(cross);
        return !cross_is_running(cross);
    }
    if (!has_unused_replies(cross)) {
        struct wire_reader calls =
            wire_reader(buf_rest(&ahead->predicted, start));

        if (is_worth_staging(cross, calls, *call))
            stage_calls(cross, calls, *call);
        /* The predicted calls have used the worker's list of keys. */
        if (!cmd_locate(call, false)) cross_no_memory(cross);
    }
    if (!cross_is_running(cross)) return true;
    if (!has_unused_replies(cross)) return false;
    reply_raw(call->reply, wire_bytes(&ahead->unused));
    cross_plan_count(cross, call);
    return true;
}

void
cross_ahead_begin(struct cross *cross)
{
    struct cross_ahead *ahead = &cross->ahead;

    ahead->is_recording =
        nested_is_script(cross->call.spec) && !ahead->is_given_up;
    ahead->called.used = ahead->round_trips = 0;
    ahead->unused = wire_reader(BYTES_LIT(""));
    for (size_t i = 0; i < ARRAY_LEN(ahead->repeats); i++)
        ahead->repeats[i].round_trips = 0;
}

void
cross_ahead_end(struct cross *cross)
{
    struct cross_ahead *ahead = &cross->ahead;

    /* A dry run that was cut short may be in a loop that only its guesses keep
     * going. A killed script commits nothing, and must not run again. */
    if (!cross_is_running(cross) || cross->is_rolled_back) {
        ahead->is_given_up |= cross->nest.is_dry;
    } else if (cross->nest.is_dry) {
        buf_deinit(&ahead->predicted);
        ahead->predicted = ahead->called;
        ahead->called = (struct buf){0};
    } else if (has_unused_replies(cross)) {
        restart_without_prediction(cross);
    }
}

void
cross_ahead_free(struct cross *cross)
{
    struct cross_ahead *ahead = &cross->ahead;

    if (!(cross->flags & BRANCH_SCRIPT)) return;
    buf_deinit(&ahead->called);
    buf_deinit(&ahead->predicted);
    buf_deinit(&ahead->replies);
    for (size_t i = 0; i < ARRAY_LEN(ahead->repeats); i++)
        buf_deinit(&ahead->repeats[i].reply);
}
