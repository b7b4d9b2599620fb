#include "coord/one_set/sequences.h"

#include "base/memory.h"
#include "cluster/replication/host/sets.h"
#include "coord/state.h"
#include "coord/waits.h"
#include "redis/pubsub/feed.h"
#include "ring/sets.h"

enum { OPEN_MAX = 1 << 20, FIRST_ROOM = 16, ROOM_KEPT = 4096 };
enum { CHAIN_MAX = 32, IDLE_BYTES_MAX = 16 * 1024, LARGE_BYTES = 1 << 20 };

struct open_request {
    uint32_t users : 31; /* the request itself, and those that follow it */
    uint32_t is_void : 1;
    uint32_t back; /* its distance from the request that it follows, or 0 */
};

struct sequences {
    struct hash_link by_set;
    struct sequences *next;
    uint64_t set, run;
    uint64_t answered, last;
    uint64_t idle_at;          /* `last`, at sequences_release_idle() */
    size_t reply_bytes;        /* since the last release */
    int64_t large_ms;          /* when those last grew by LARGE_BYTES */
    struct open_request *open; /* owned; a ring for (answered, last] */
    uint32_t room;
};

static struct open_request *
request_at(const struct sequences *sequences, uint64_t sequence)
{
    ASSERT(sequence > sequences->answered && sequence <= sequences->last);
    return &sequences->open[sequence & (sequences->room - 1)];
}

static struct sequences *
sequences_of(struct coord *coord, uint64_t set)
{
    struct ordered *ordered = &coord->ordered;
    struct hash_link *link = hash_index_first(&ordered->sequences_by_set, set);
    struct sequences *sequences;

    if (link != NULL) return CONTAINER_OF(link, struct sequences, by_set);
    sequences = mem_must_zero(sizeof(*sequences));
    sequences->set = set;
    sequences->next = ordered->sequences;
    ordered->sequences = sequences;
    hash_index_add(&ordered->sequences_by_set, &sequences->by_set, set);
    return sequences;
}

static void
grow(struct sequences *sequences)
{
    uint32_t room = sequences->room > 0 ? 2 * sequences->room : FIRST_ROOM;
    struct open_request *open = mem_must_array(NULL, room, sizeof(*open));

    for (uint64_t i = sequences->answered + 1; i <= sequences->last; i++)
        open[i & (room - 1)] = *request_at(sequences, i);
    mem_free(sequences->open);
    sequences->open = open;
    sequences->room = room;
}

static struct rset_request
last_request(const struct coord *coord, const struct sequences *sequences)
{
    return (struct rset_request){
        .session = coord_self(coord) << 8 | coord->env->worker,
        .run = sequences->run,
        .sequence = sequences->last,
        .answered = sequences->answered,
    };
}

static void
follow(struct sequences *sequences, struct rset_request *request,
       uint64_t after)
{
    if (request->after != 0) request_at(sequences, request->after)->users--;
    request_at(sequences, after)->users++;
    request_at(sequences, request->sequence)->back =
        (uint32_t)(request->sequence - after);
    request->after = after;
}

bool
sequences_open(struct coord *coord, uint64_t set, struct rset_request *request,
               uint64_t after)
{
    struct sequences *sequences = sequences_of(coord, set);
    uint64_t count = sequences->last - sequences->answered;

    if (count == OPEN_MAX) return false;
    /* sets_renew_run() can come late. Open requests must share one run. */
    if (count == 0) sequences->run = sets_status(coord->ordered.sets)->run;
    if (count == sequences->room) grow(sequences);
    sequences->last++;
    *request_at(sequences, sequences->last) = (struct open_request){.users = 1};
    *request = last_request(coord, sequences);
    if (after != 0) follow(sequences, request, after);
    return true;
}

bool
sequences_follows(struct coord *coord, uint64_t set, uint64_t later,
                  uint64_t earlier)
{
    for (uint32_t i = 0; i < CHAIN_MAX && later > earlier; i++) {
        uint32_t back = request_at(sequences_of(coord, set), later)->back;

        if (back == 0) return false;
        later -= back;
    }
    return later == earlier;
}

bool
sequences_chain(struct coord *coord, uint64_t set, struct rset_request *request,
                uint64_t after)
{
    if (sequences_follows(coord, set, request->sequence, after)) return true;
    if (after > request->sequence ||
        (request->after != 0 &&
         !sequences_follows(coord, set, after, request->after)))
        return false;
    follow(sequences_of(coord, set), request, after);
    return true;
}

static inline void
advance(struct sequences *sequences)
{
    while (sequences->answered < sequences->last &&
           request_at(sequences, sequences->answered + 1)->users == 0)
        sequences->answered++;
    if (sequences->answered == sequences->last && sequences->room > ROOM_KEPT) {
        mem_free(sequences->open);
        sequences->open = NULL;
        sequences->room = 0;
    }
}

void
sequences_close(struct coord *coord, struct op *op, bool is_void)
{
    struct sequences *sequences = sequences_of(coord, op->set.id);
    const struct rset_request *request = &op->set.request;

    request_at(sequences, request->sequence)->users--;
    request_at(sequences, request->sequence)->is_void = is_void;
    if (request->after != 0) request_at(sequences, request->after)->users--;
    sequences->reply_bytes += op->reply.used;
    if (sequences->reply_bytes % LARGE_BYTES < op->reply.used)
        sequences->large_ms = coord_now(coord);
    /* The log refuses requests while it keeps too many bytes of replies. */
    if (is_void) waits_stop_timeout(op, WAIT_REFUSED, sequences->large_ms);
    /* It keeps them while an earlier reply waits for its messages. */
    if (is_void && request->sequence > sequences->answered + 1 &&
        sequences->reply_bytes >= LARGE_BYTES &&
        coord_now(coord) < sequences->large_ms + FEED_SILENCE_MS)
        waits_stop_timeout(op, WAIT_REFUSED, coord_now(coord));
    advance(sequences);
    op->set.request = (struct rset_request){0};
    op->set.must_cancel = false;
}

void
sequences_release(struct coord *coord, uint64_t set,
                  struct rset_request *request, size_t reply_bytes)
{
    struct sequences *sequences = sequences_of(coord, set);

    request_at(sequences, request->sequence)->users--;
    sequences->reply_bytes += reply_bytes;
    advance(sequences);
    *request = (struct rset_request){0};
}

bool
sequences_refresh(struct coord *coord, struct op *op)
{
    const struct sequences *sequences = sequences_of(coord, op->set.id);
    struct rset_request *request = &op->set.request;

    request->answered = sequences->answered;
    return request->after == 0 ||
           !request_at(sequences, request->after)->is_void;
}

void
sequences_release_idle(struct coord *coord,
                       bool (*release)(struct coord *coord, uint64_t set,
                                       const struct rset_request *last))
{
    for (struct sequences *at = coord->ordered.sequences; at != NULL;
         at = at->next) {
        struct rset_request last = last_request(coord, at);

        if (at->reply_bytes > IDLE_BYTES_MAX && at->idle_at == at->last &&
            at->answered == at->last && release(coord, at->set, &last))
            at->reply_bytes = 0;
        at->idle_at = at->last;
    }
}

static void
drop(struct coord *coord, struct sequences **at)
{
    struct sequences *sequences = *at;

    *at = sequences->next;
    hash_index_remove(&coord->ordered.sequences_by_set, &sequences->by_set);
    mem_free(sequences->open);
    mem_free(sequences);
}

bool
sequences_retire(struct coord *coord, uint64_t epoch)
{
    bool is_done = true;

    for (struct sequences **at = &coord->ordered.sequences; *at != NULL;) {
        uint64_t own = ring_set_epoch((*at)->set);
        bool is_answered = (*at)->answered == (*at)->last;

        /* The generation before can still be asked about its transactions. */
        if (is_answered && own < min_u64(epoch, coord->stats.finished_epoch)) {
            drop(coord, at);
        } else {
            is_done &= is_answered || own >= epoch;
            at = &(*at)->next;
        }
    }
    return is_done;
}

void
sequences_free(struct coord *coord)
{
    while (coord->ordered.sequences != NULL)
        drop(coord, &coord->ordered.sequences);
}
