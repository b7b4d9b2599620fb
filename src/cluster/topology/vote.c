/*
 * The members of layout e vote on layout e + 1. Before the first layout, all
 * placed members vote, and only those that know the same members take part.
 *
 * Source: Lamport, "Paxos Made Simple" (2001).
 */
#include "cluster/topology/vote.h"

#include "base/hash.h"
#include "bus/wire.h"

struct ballot_message {
    uint8_t type;
    uint64_t electorate, ballot;
    uint64_t value_ballot; /* VOTE_PROMISE: under which `value` was accepted */
    struct bytes value;
};

struct electorate {
    uint32_t count, up;
    uint64_t hash;
};

bool
vote_is_voter(const struct members *members, const struct member_view *view)
{
    const struct layout *layout = members_layout(members);

    if (view->number == 0 || view->health == MEMBER_REMOVED) return false;
    if (layout == NULL) return !members_is_newcomer(members, view);
    return layout_find(layout, view->number) != NULL;
}

static struct electorate
count_voters(const struct members *members)
{
    const struct layout *layout = members_layout(members);
    struct electorate voters = {0};
    struct member_view view;
    uint32_t i;

    for (i = 0; members_at(members, i, &view); i++) {
        if (!vote_is_voter(members, &view)) continue;
        voters.count++;
        voters.up += view.health == MEMBER_UP;
        voters.hash ^= hash_mix(view.number, view.facts->token_count);
    }
    if (layout == NULL) return voters;
    return (struct electorate){layout->count, voters.up, layout->epoch};
}

bool
vote_has_majority(const struct members *members)
{
    struct electorate voters = count_voters(members);

    return 2 * voters.up > voters.count;
}

uint32_t
vote_proposer(struct members *members)
{
    return (uint32_t)(members_vote(members)->promised % RING_NUMBERS);
}

void
vote_deinit(struct vote *vote)
{
    buf_deinit(&vote->value);
}

static void
send_to(struct vote *vote, uint32_t to, const struct ballot_message *message)
{
    struct buf out = {0};

    wire_put_u8(&out, message->type);
    wire_put_u64(&out, message->electorate);
    wire_put_u64(&out, message->ballot);
    wire_put_u64(&out, message->value_ballot);
    wire_put_raw(&out, message->value);
    members_tell(vote->members, to, buf_bytes(&out));
    buf_deinit(&out);
}

/* The acceptor. Its answer borrows from the saved vote. */
static struct ballot_message
answer_to(struct members *members, const struct ballot_message *request)
{
    struct member_vote *saved = members_vote(members);
    struct ballot_message answer = {.type = VOTE_REJECTED,
                                    .electorate = request->electorate,
                                    .ballot = saved->promised};

    if (request->ballot < saved->promised) return answer;
    saved->promised = answer.ballot = request->ballot;
    if (request->type == VOTE_ACCEPT) {
        saved->accepted = request->ballot;
        saved->value.used = 0;
        wire_put_raw(&saved->value, request->value);
    } else {
        answer.value_ballot = saved->accepted;
        answer.value = buf_bytes(&saved->value);
    }
    if (members_save_vote(members))
        answer.type =
            request->type == VOTE_ACCEPT ? VOTE_ACCEPTED : VOTE_PROMISE;
    return answer;
}

static void
count_answer(struct vote *vote, uint32_t from,
             const struct ballot_message *answer)
{
    struct member_view view;

    vote->highest_seen = max_u64(vote->highest_seen, answer->ballot);
    if (answer->type != vote->awaited || answer->ballot != vote->ballot ||
        answer->electorate != vote->electorate || vote->has_answered[from] ||
        !members_by_number(vote->members, from, &view) ||
        !vote_is_voter(vote->members, &view))
        return;
    vote->has_answered[from] = true;
    vote->answers++;
    if (answer->value_ballot <= vote->value_ballot) return;
    vote->value_ballot = answer->value_ballot;
    vote->value.used = 0;
    wire_put_raw(&vote->value, answer->value);
}

static void
ask_all(struct vote *vote, uint8_t type)
{
    struct ballot_message request = {
        .type = type, .electorate = vote->electorate, .ballot = vote->ballot};
    struct ballot_message own;
    struct member_view view;
    uint32_t i;

    if (type == VOTE_ACCEPT) request.value = buf_bytes(&vote->value);
    vote->awaited = type == VOTE_ACCEPT ? VOTE_ACCEPTED : VOTE_PROMISE;
    vote->answers = 0;
    memset(vote->has_answered, 0, sizeof(vote->has_answered));
    /* Saved here first, so that a restart cannot reuse the ballot. */
    own = answer_to(vote->members, &request);
    if (own.type == VOTE_REJECTED) return;
    count_answer(vote, members_self_number(vote->members), &own);
    for (i = 0; members_at(vote->members, i, &view); i++) {
        if (!view.is_self && vote_is_voter(vote->members, &view))
            send_to(vote, view.number, &request);
    }
}

/* Return NULL unless the value is a layout that follows the present one. */
static struct layout *
decode_next(const struct members *members, struct bytes value)
{
    struct layout *layout =
        layout_decode(value, members_shape(members).slot_count);

    if (layout != NULL && layout->epoch == members_epoch(members) + 1)
        return layout;
    layout_free(layout);
    return NULL;
}

static void
proceed(struct vote *vote)
{
    uint32_t needed = count_voters(vote->members).count / 2 + 1;
    struct layout *layout;

    if (vote->epoch != members_epoch(vote->members)) return;
    if (vote->awaited == VOTE_PROMISE && vote->answers >= needed)
        ask_all(vote, VOTE_ACCEPT);
    if (vote->awaited != VOTE_ACCEPTED || vote->answers < needed) return;
    vote->awaited = 0;
    layout = decode_next(vote->members, buf_bytes(&vote->value));
    if (layout != NULL) vote->decided(vote->self, layout);
}

void
vote_start(struct vote *vote, struct bytes value)
{
    uint64_t highest =
        max_u64(vote->highest_seen, members_vote(vote->members)->promised);

    vote->ballot = (highest / RING_NUMBERS + 1) * RING_NUMBERS +
                   members_self_number(vote->members);
    vote->epoch = members_epoch(vote->members);
    vote->electorate = count_voters(vote->members).hash;
    vote->value_ballot = 0;
    vote->value.used = 0;
    wire_put_raw(&vote->value, value);
    ask_all(vote, VOTE_PREPARE);
    proceed(vote);
}

bool
vote_receive(struct vote *vote, uint32_t from, struct bytes message)
{
    struct wire_reader reader = wire_reader(message);
    struct ballot_message in;

    in.type = wire_u8(&reader);
    in.electorate = wire_u64(&reader);
    in.ballot = wire_u64(&reader);
    in.value_ballot = wire_u64(&reader);
    in.value = wire_rest(&reader);
    if (reader.is_bad || in.type < VOTE_PREPARE || in.type > VOTE_REJECTED ||
        in.ballot > INT64_MAX)
        return false;
    if (in.type == VOTE_ACCEPT || in.value_ballot != 0) {
        struct layout *layout = decode_next(vote->members, in.value);

        if (layout == NULL) return false;
        layout_free(layout);
    }
    if (in.electorate != count_voters(vote->members).hash) return true;
    if (in.type == VOTE_PREPARE || in.type == VOTE_ACCEPT) {
        struct ballot_message answer = answer_to(vote->members, &in);

        send_to(vote, from, &answer);
    } else {
        count_answer(vote, from, &in);
        proceed(vote);
    }
    return true;
}
