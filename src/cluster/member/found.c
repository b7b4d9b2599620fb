/*
 * How a ring begins, and how a node without one finds it.
 *
 * A node without a ring asks its seeds. A numbered member answers with the
 * ring's secret and everybody's facts: that ring is taken over. A node without
 * a ring answers whom it has heard. A ring is founded by the node that
 *
 *   - has been asked as somebody's seed, or is its own only seed, and
 *   - knows of no other such node that goes before it: those that have keys
 *     (from a log, as a restored snapshot), then by their ids, and
 *   - has heard all its seeds but itself twice over, all without a ring; or
 *     after node-timeout-ms, has heard so many that they are more than half of
 *     all its seeds, itself included if it knows that it is one.
 *
 * A node that cannot reach such a majority in time stands back, so that one
 * which only answers does not hold up the others. A node with keys never does:
 * it could not join their ring.
 *
 * The order alone would let two nodes found at once, if they hear of each other
 * late. So the founder first bids, and waits until each live seed has answered
 * that it holds this bid and no other. Two majorities share a seed, which shows
 * the earlier bid to the later bidder. The one that is not first then gives up.
 * A bid is held until BID_MS after it was last heard, so that a bidder which
 * dies blocks nobody.
 *
 * Every address of a seed name is a seed (seeds.c). DNS may show each node a
 * different part of them, so bootstrap-expect N also requires the founder to
 * hear N nodes without a ring, itself included.
 *
 * Two groups that don't hear each other can't both have more than half of one
 * list of seeds, and a node that has heard all has missed nobody; so two rings
 * of one name need two lists of seeds that don't overlap, a seed that lost its
 * data, or a founder that is cut off before any seed has joined it. A ring of
 * one that never acknowledged a write then gives itself up to another ring; of
 * two such, the one with the larger founding id. Others are never merged: it is
 * logged, once. Nor does a node without a ring join one if it has keys, which
 * would be lost.
 */
#include "base/hash.h"
#include "cluster/member/founding.h"
#include "cluster/member/inside.h"

enum {
    ASK_MS = 200,
    ASK_SLOWLY_MS = 1000,
    ASK_FAST_FOR_MS = 5000,
    ANSWER_MS = 2500, /* how long an answer of a seed says something */
    HEARSAY_MS = 4000,
    BID_MS = HEARSAY_MS, /* outlasts the answers that have granted a bid */
    RIVAL_MS = 10000,
    LOG_MS = 10000,
    COMPLETE_MS = 450, /* two rounds of questions */
};

static bool
is_seed_self(const struct members *members)
{
    uint32_t i;

    for (i = 0; i < members->seed_count; i++)
        if (members->seeds[i].is_self) return true;
    return false;
}

static bool
is_alive(const struct members *members, const struct seed *seed)
{
    return seed->answered_ms != 0 &&
           members->now_ms - seed->answered_ms < ANSWER_MS;
}

static bool
is_complete(const struct members *members)
{
    uint32_t i;

    for (i = 0; i < members->seed_count; i++)
        if (seeds_is_counted(members, &members->seeds[i]) &&
            (!is_alive(members, &members->seeds[i]) ||
             !members->seeds[i].was_fresh))
            return false;
    return true;
}

/* Seeds that answered with one id are one. */
static bool
is_repeated(const struct members *members, uint32_t seed)
{
    uint32_t i;

    for (i = 0; i < seed; i++)
        if (members->seeds[i].has_id && members->seeds[seed].has_id &&
            node_id_equal(&members->seeds[i].id, &members->seeds[seed].id) &&
            seeds_is_counted(members, &members->seeds[i]))
            return true;
    return false;
}

struct seed_count {
    uint32_t all, heard, others;
};

static struct seed_count
count_seeds(const struct members *members)
{
    /* itself, if it is known to be one: it may not reach its own address */
    struct seed_count count = {is_seed_self(members), is_seed_self(members), 0};

    for (uint32_t i = 0; i < members->seed_count; i++) {
        const struct seed *seed = &members->seeds[i];

        if (!seeds_is_counted(members, seed) || is_repeated(members, i))
            continue;
        count.all++;
        count.others++;
        count.heard += is_alive(members, seed) && seed->was_fresh;
    }
    return count;
}

static bool
has_most_seeds(const struct members *members)
{
    struct seed_count count = count_seeds(members);

    return count.heard * 2 > count.all;
}

static bool
has_waited(const struct members *members)
{
    return members->now_ms - members->founding.started_ms >=
           members->timeout_ms;
}

/* A founder owns all slots, so spares leave that to the other seeds. So does a
 * node that nobody can connect to. */
static bool
is_eligible(const struct members *members)
{
    if (members->self->extras.is_spare) return false;
    if (count_seeds(members).others == 0 || members->has_written)
        return members->founding.is_asked_seed || is_seed_self(members);
    return members->founding.is_asked_seed &&
           (!has_waited(members) || has_most_seeds(members));
}

uint8_t
found_flags(const struct members *members)
{
    uint32_t flags = 0;

    if (node_id_is_zero(&members->ring)) {
        flags |= HEAD_FRESH;
        if (is_complete(members)) flags |= HEAD_COMPLETE;
        if (is_eligible(members)) flags |= HEAD_IS_SEED;
        if (members->founding.is_bidding) flags |= HEAD_BIDS;
    } else if (members_is_alone(members)) {
        flags |= HEAD_ALONE;
    }
    if (members->has_written) flags |= HEAD_WROTE;
    return (uint8_t)flags;
}

/* ---- who is heard ---- */

static void
note_fresh(struct members *members, const struct node_id *id, uint32_t bits,
           bool is_direct)
{
    struct founding *founding = &members->founding;
    struct fresh_peer *place = NULL;
    uint32_t i;

    if (node_id_equal(id, &members->self->id)) return;
    for (i = 0; i < founding->peer_count; i++) {
        struct fresh_peer *peer = &founding->peers[i];

        if (node_id_equal(&peer->id, id)) {
            place = peer;
            break;
        }
        if (members->now_ms - peer->heard_ms > HEARSAY_MS) place = peer;
    }
    if (place == NULL) {
        if (founding->peer_count == FRESH_MAX) return;
        place = &founding->peers[founding->peer_count++];
        *place = (struct fresh_peer){.id = *id};
    } else if (!node_id_equal(&place->id, id)) {
        *place = (struct fresh_peer){.id = *id};
    }
    if (is_direct && (bits & FRESH_BIDS))
        place->bid_until_ms = members->now_ms + BID_MS;
    if (bits & FRESH_HAS_KEYS) place->has_keys = true;
    /* what is heard of stays hearsay until it speaks itself */
    if (is_direct || !place->is_direct ||
        members->now_ms - place->heard_ms > ANSWER_MS) {
        place->is_direct = is_direct;
        place->is_seed = bits & FRESH_IS_SEED;
        place->heard_ms = members->now_ms;
    }
}

/* Return the seed that the frame is an answer of, or NULL. */
static struct seed *
answering_seed(struct members *members, const struct frame *frame)
{
    uint32_t place = (uint32_t)frame->request_id;

    if (frame->type != FRAME_GOSSIP_ANSWER || place == 0 ||
        place > members->seed_count || members->seeds[place - 1].is_unused)
        return NULL;
    return &members->seeds[place - 1];
}

void
found_head(struct members *members, const struct node_id *from,
           const struct frame *frame, const struct head *head)
{
    struct seed *seed = answering_seed(members, frame);

    if (head->flags & HEAD_FRESH) {
        note_fresh(members, from,
                   (head->flags & HEAD_IS_SEED ? FRESH_IS_SEED : 0) |
                       (head->flags & HEAD_WROTE ? FRESH_HAS_KEYS : 0) |
                       (head->flags & HEAD_BIDS ? FRESH_BIDS : 0),
                   true);
    }
    if (frame->type == FRAME_GOSSIP) {
        if ((head->flags & HEAD_AS_SEED) && (head->flags & HEAD_FRESH))
            members->founding.is_asked_seed = true;
        return;
    }
    if (seed == NULL) return;
    seed->has_id = true;
    seed->id = *from;
    seed->was_fresh = head->flags & HEAD_FRESH;
    /* A seed stands back only once it has had a question of this bid. */
    seed->has_granted =
        seed->was_fresh && frame->request_id >> 32 == members->founding.bid;
    seed->is_rival = false;
    seed->answered_ms = members->now_ms;
}

bool
found_fresh_list(struct members *members, const struct frame *frame,
                 struct bytes body)
{
    struct seed *seed = answering_seed(members, frame);
    struct wire_reader reader = wire_reader(body);

    if (body.size > FRESH_MAX * (NODE_ID_BYTES + 1u)) return false;
    while (!reader.is_bad && reader.at < reader.end) {
        struct node_id id = wire_node_id(&reader);
        uint32_t bits = wire_u8(&reader);
        bool is_self = node_id_equal(&id, &members->self->id);

        if (reader.is_bad || node_id_is_zero(&id)) continue;
        note_fresh(members, &id, bits, false);
        if (seed != NULL && (bits & (is_self ? FRESH_NO_BID : FRESH_BIDS)))
            seed->has_granted = false;
    }
    return !reader.is_bad;
}

/* ---- founding ---- */

static bool
is_before(const struct members *members, const struct fresh_peer *peer)
{
    if (peer->has_keys != members->has_written) return peer->has_keys;
    return node_id_compare(&peer->id, &members->self->id) < 0;
}

static bool
is_first(const struct members *members)
{
    const struct founding *founding = &members->founding;
    uint32_t i;

    for (i = 0; i < founding->peer_count; i++) {
        const struct fresh_peer *peer = &founding->peers[i];

        if (peer->is_seed && members->now_ms - peer->heard_ms < HEARSAY_MS &&
            is_before(members, peer))
            return false;
    }
    return true;
}

static bool
is_present(const struct members *members, const struct fresh_peer *peer)
{
    return peer->is_direct && members->now_ms - peer->heard_ms < ANSWER_MS;
}

/* Count the nodes without a ring that are heard directly, and this one. */
static uint32_t
fresh_count(const struct members *members)
{
    uint32_t count = 1, i;

    for (i = 0; i < members->founding.peer_count; i++)
        count += is_present(members, &members->founding.peers[i]);
    return count;
}

static bool
is_candidate(const struct members *members)
{
    return is_eligible(members) && is_first(members) &&
           fresh_count(members) >= members->bootstrap_expect;
}

/* A DNS change or a new node can make this node the candidate just as another
 * one founds a ring. So every live seed must answer again first. A node that
 * counts for bootstrap-expect may count for a rival too: it must still have no
 * ring after a whole round of its own questions. */
static bool
is_confirmed(struct members *members)
{
    struct founding *founding = &members->founding;
    uint32_t i;

    if (founding->candidate_ms == 0)
        founding->candidate_ms = founding->next_ask_ms = members->now_ms;
    for (i = 0; i < members->seed_count; i++) {
        const struct seed *seed = &members->seeds[i];

        if (is_alive(members, seed) &&
            seed->answered_ms < founding->candidate_ms + ASK_MS)
            return false;
    }
    for (i = 0; members->bootstrap_expect > 1 && i < founding->peer_count;
         i++) {
        const struct fresh_peer *peer = &founding->peers[i];

        if (is_present(members, peer) &&
            peer->heard_ms <
                founding->candidate_ms + ASK_SLOWLY_MS + COMPLETE_MS)
            return false;
    }
    return members->now_ms - founding->candidate_ms >= COMPLETE_MS;
}

static bool
may_found(struct members *members)
{
    struct founding *founding = &members->founding;
    bool is_dynamic = members->bootstrap_expect > 1 ||
                      members->seed_count > members->configured_seeds;
    uint32_t i, others = 0;

    for (i = 0; i < members->seed_count; i++)
        if (seeds_is_counted(members, &members->seeds[i])) others++;
    /* the ring that it gave up another for is about to answer */
    if (others == 0 && members->gave_up_ms != 0 &&
        members->now_ms - members->gave_up_ms < members->timeout_ms)
        return false;
    if (others == 0 && !is_dynamic) return true;
    if (!is_complete(members))
        founding->complete_ms = 0;
    else if (founding->complete_ms == 0)
        founding->complete_ms = members->now_ms;
    if (!is_candidate(members)) {
        founding->candidate_ms = 0;
        return false;
    }
    if (is_dynamic && !is_confirmed(members)) return false;
    if (founding->complete_ms != 0 &&
        members->now_ms - founding->complete_ms >= COMPLETE_MS)
        return true;
    return has_waited(members) && has_most_seeds(members);
}

static bool
is_bid_granted(const struct members *members)
{
    uint32_t i;

    for (i = 0; i < members->founding.peer_count; i++)
        if (members->now_ms < members->founding.peers[i].bid_until_ms)
            return false;
    for (i = 0; i < members->seed_count; i++) {
        const struct seed *seed = &members->seeds[i];

        if (seeds_is_counted(members, seed) && is_alive(members, seed) &&
            !seed->has_granted)
            return false;
    }
    return true;
}

static void
make_ring_id(struct members *members)
{
    uint8_t bytes[NODE_ID_BYTES + 8 + 1];
    uint32_t half, i;

    memcpy(bytes, members->self->id.bytes, NODE_ID_BYTES);
    for (i = 0; i < 8; i++)
        bytes[NODE_ID_BYTES + i] =
            (uint8_t)(members->self->incarnation >> (8 * i));
    for (half = 0; half < 2; half++) {
        uint64_t hash;

        bytes[NODE_ID_BYTES + 8] = (uint8_t)half;
        hash = hash_plain(bytes_of(bytes, sizeof(bytes)));
        for (i = 0; i < 8; i++)
            members->ring.bytes[8 * half + i] = (uint8_t)(hash >> (8 * i));
    }
    members->ring.bytes[0] |= 1; /* never nobody's */
}

static void
found(struct members *members)
{
    char hex[NODE_ID_HEX];

    make_ring_id(members);
    members->is_founder = true;
    rows_set_number(members, members->self, 1);
    members_make_tokens(members);
    members->self->facts.phase = MEMBER_NORMAL;
    members_own_changed(members);
    members_judge(members);
    saved_write(members);
    node_id_hex(&members->ring, hex);
    members_log(members, "members: founded ring %s; this node is number 1",
                hex);
}

static void
log_waiting(struct members *members)
{
    uint32_t i, answering = 0, others = 0;

    /* Silent seeds are normal at the start. */
    if (fresh_count(members) < members->bootstrap_expect) {
        members_log(members,
                    "members: no ring yet: found %u of the %u nodes that "
                    "bootstrap-expect requires",
                    fresh_count(members), members->bootstrap_expect);
    } else if (members->founding.next_log_ms != 0) {
        for (i = 0; i < members->seed_count; i++) {
            if (!seeds_is_counted(members, &members->seeds[i])) continue;
            others++;
            if (is_alive(members, &members->seeds[i])) answering++;
        }
        members_log(
            members,
            "members: no ring yet: %u of %u seeds answer, and none is in a "
            "ring; check ring-seeds and start a majority of the seeds",
            answering, others);
    }
    members->founding.next_log_ms = members->now_ms + LOG_MS;
}

void
found_ask_seeds(struct members *members)
{
    for (uint32_t i = 0; i < members->seed_count; i++)
        if (!members->seeds[i].is_self && !members->seeds[i].is_unused)
            exchange_seed(members, i);
}

void
found_tick(struct members *members)
{
    struct founding *founding = &members->founding;
    bool was_bidding = founding->is_bidding;

    founding->is_bidding = may_found(members);
    if (founding->is_bidding && !was_bidding) {
        founding->bid++;
        founding->next_ask_ms = members->now_ms;
        for (uint32_t i = 0; i < members->seed_count; i++)
            members->seeds[i].has_granted = false;
    }
    if (founding->is_bidding && is_bid_granted(members)) {
        found(members);
        /* they must hear of it while they hold the bid */
        found_ask_seeds(members);
        return;
    }
    if (members->now_ms >= founding->next_log_ms) log_waiting(members);
    if (members->now_ms < founding->next_ask_ms) return;
    founding->next_ask_ms =
        members->now_ms +
        (founding->is_bidding ||
                 members->now_ms - founding->started_ms < ASK_FAST_FOR_MS
             ? ASK_MS
             : ASK_SLOWLY_MS);
    found_ask_seeds(members);
}

void
found_adopt(struct members *members, const struct head *head,
            const uint8_t secret[32])
{
    char hex[NODE_ID_HEX];

    members->ring = head->ring;
    memcpy(members->hash_seed, secret, 32);
    members->is_founder = false;
    members->has_written = false;
    members->has_load = false;
    members->rival_ms = 0;
    members->claim = (struct claim){.round = rng_next(&members->rng) >> 1};
    saved_write(members);
    node_id_hex(&members->ring, hex);
    members_log(members, "members: joining ring %s", hex);
    members->is_changed = true;
}

bool
found_may_join(struct members *members, const struct head *head)
{
    char hex[NODE_ID_HEX];

    if (!members->has_written) return true;
    members->rival_ms = members->now_ms;
    if (members->is_foreign_logged) return false;
    members->is_foreign_logged = true;
    node_id_hex(&head->ring, hex);
    members_log(members,
                "members: DOES NOT JOIN ring %s: this node has read keys from "
                "its log (a restored snapshot?), which would be lost. Start it "
                "before the others, so that they join it; or empty its "
                "directory",
                hex);
    return false;
}

/* Forget a ring of one that this node made, or one that gave it no number. */
static void
give_up_ring(struct members *members)
{
    rows_clear_others(members);
    memset(&members->ring, 0, sizeof(members->ring));
    memcpy(members->hash_seed, members->own_hash_seed, 32);
    layout_free(members->layout);
    members->layout = NULL;
    facts_deinit(&members->self->facts);
    members->self->facts.phase = MEMBER_FRESH;
    members->self->version++;
    members->is_founder = members->has_exchanged = false;
    members->promise_count = 0;
    members->pending_ms = 0;
    memset(&members->founding, 0, sizeof(members->founding));
    members->founding.started_ms = members->now_ms;
    members->gave_up_ms = members->now_ms > 0 ? members->now_ms : 1;
    members->settings_version = members->heard_settings_version = 0;
    members->settings.used = 0;
    members->is_changed = true;
    members_judge(members);
    saved_write(members);
}

void
found_abandon(struct members *members)
{
    if (members->self->number == 0)
        give_up_ring(members);
    else
        rows_remove(members, members->self);
}

void
found_foreign(struct members *members, const struct node_id *from,
              const struct frame *frame, const struct head *head)
{
    struct seed *seed = answering_seed(members, frame);
    /* without a number there is nothing to lose either */
    bool is_mine_empty = (members_is_alone(members) && !members->has_written) ||
                         members->self->number == 0;
    bool is_theirs_empty =
        (head->flags & HEAD_ALONE) && !(head->flags & HEAD_WROTE);
    char mine[NODE_ID_HEX], theirs[NODE_ID_HEX];

    node_id_hex(&members->ring, mine);
    node_id_hex(&head->ring, theirs);
    if (is_mine_empty && (!is_theirs_empty ||
                          node_id_compare(&head->ring, &members->ring) < 0)) {
        members_log(members, "members: leaving empty ring %s to join ring %s",
                    mine, theirs);
        give_up_ring(members);
        exchange_member(members, from);
        return;
    }
    if (is_theirs_empty) return;
    /* Without a number, the other node is about to yield. */
    if (head->number != 0) {
        members->rival_ms = members->now_ms;
        if (seed != NULL) seed->is_rival = true;
    }
    if (members->is_foreign_logged) return;
    members->is_foreign_logged = true;
    members_log(members,
                "members: ANOTHER RING OF THIS NAME EXISTS: %s, beside ours, "
                "%s. They are not merged: give one of them another name, or "
                "empty its nodes",
                theirs, mine);
}

/* ---- for operators ---- */

static bool
waits_for_keys(const struct members *members)
{
    for (uint32_t i = 0; i < members->founding.peer_count; i++) {
        const struct fresh_peer *peer = &members->founding.peers[i];

        if (peer->has_keys && peer->is_seed && is_before(members, peer) &&
            members->now_ms - peer->heard_ms < HEARSAY_MS)
            return true;
    }
    return false;
}

struct founding_state
founding_state(const struct members *members)
{
    bool has_met = members->rival_ms != 0 &&
                   members->now_ms - members->rival_ms < RIVAL_MS;
    struct founding_state state = {.is_seed = is_seed_self(members)};
    struct seed_count seeds;

    if (members_has_ring(members)) {
        state.has_met_rival = has_met;
        return state;
    }
    seeds = count_seeds(members);
    if (has_met) {
        state.wait = FOUNDING_KEEPS_KEYS;
    } else if (fresh_count(members) < members->bootstrap_expect) {
        state.wait = FOUNDING_FEW_NODES;
        state.heard = fresh_count(members);
        state.wanted = members->bootstrap_expect;
    } else if (!has_most_seeds(members)) {
        state.wait = FOUNDING_FEW_SEEDS;
        state.heard = seeds.heard;
        state.wanted = seeds.all;
    } else {
        state.wait =
            waits_for_keys(members) ? FOUNDING_FOR_KEYS : FOUNDING_FOR_OTHERS;
    }
    return state;
}

bool
founding_seed_is_rival(const struct members *members, uint32_t seed,
                       const struct node_id *id)
{
    return members->seeds[seed].is_rival &&
           node_id_equal(&members->seeds[seed].id, id);
}
