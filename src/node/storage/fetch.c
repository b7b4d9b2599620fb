/*
 * Values that a worker's clients look at and that are on disk. Each is read
 * once, whoever waits for it; meanwhile its clients stand still, and all others
 * go on.
 *
 *     command --away?--> fetch_value --read, an effect--> worker_fetched
 *        ^                                                     |
 *        +---- the session runs it again <-- back in memory <--+
 *
 * A collection is read and decoded one piece per turn, without a lock.
 *
 * In a ring the command belongs to an op of coord/, which tries again. What was
 * read in vain is remembered meanwhile: once there is nothing else left to
 * read, the command runs, finds out by itself, and other owners are asked. An
 * op is woken by every read that ends, so its reads are counted, not its tries.
 */
#include "node/storage/fetch.h"

#include "base/err.h"
#include "base/memory.h"
#include "cluster/replication/host/storage.h"
#include "coord/coord.h"
#include "node/node.h"
#include "node/services/service/api.h"
#include "storage/persist/cold_reads.h"
#include "storage/store/collections/cold_collection.h"

enum {
    TRIES_MAX = 3, /* then the command reads by itself: memory is too short for
                    * what it needs to stay until its turn */
    BYTES_MAX = 256 * 1024 * 1024, /* being read for one worker */
    VAIN_MS = 2000,                /* an op of coord/ has ended by then */
    LOAD_SHARE = 32,    /* of maxmemory, for the collections being loaded */
    LOAD_CHARGE = 4096, /* towards BYTES_MAX, to limit those that wait */
};

struct waiter {
    struct waiter *next;
    struct session *session; /* NULL: it has gone */
};

/* What stands behind a struct value_read. */
struct fetch {
    struct value_read read; /* first */
    struct fetch *next;     /* in its bucket */
    struct store_key key;   /* its name is owned */
    struct disk_extent away;
    struct waiter *waiters;       /* owned */
    struct cold_read *background; /* a list of those that wait too */
    bool is_for_store;            /* false: only private reads want it */
    /* For a collection: */
    struct fetch *next_load;
    struct cold_load *load; /* owned; NULL until its turn has come */
    bool is_huge;           /* it has set the node's is_loading_huge */
};

enum { FETCH_CHAINS = 256, FETCH_VAIN_MOST = 32 };

struct fetching {
    struct fetch *fetches[FETCH_CHAINS]; /* owned; by place */
    uint64_t fetch_bytes;                /* being read */
    struct fetch *loads; /* those of collections, oldest first */
    /* places of values that were read and are not back; forgotten together */
    uint64_t vain_places[FETCH_VAIN_MOST];
    uint32_t vain_count;
    int64_t vain_until_ms;
};

static struct fetching *
state_of(const struct worker *worker)
{
    return worker_state(worker, SERVICE_FETCH);
}

static atomic_bool *
is_loading_huge(const struct node *node)
{
    return node_state(node, SERVICE_FETCH);
}

static struct fetch **
bucket_of(struct worker *worker, uint64_t place)
{
    return &state_of(worker)
                ->fetches[(place >> 4 ^ place >> 32) % FETCH_CHAINS];
}

static bool
prepare_read(struct fetch *fetch, uint64_t place, uint32_t bytes)
{
    fetch->read = (struct value_read){
        .place = place, .bytes = bytes, .out = mem_try(bytes)};
    return fetch->read.out != NULL;
}

static uint64_t
charge_of(const struct disk_extent *away)
{
    return away->is_collection ? LOAD_CHARGE : away->bytes;
}

static void
queue_load(struct worker *worker, struct fetch *fetch)
{
    struct fetch **end = &state_of(worker)->loads;

    while (*end != NULL)
        end = &(*end)->next_load;
    *end = fetch;
}

static struct fetch *
find_fetch(struct worker *worker, uint64_t place)
{
    struct fetch *fetch = *bucket_of(worker, place);

    while (fetch != NULL && fetch->away.place != place)
        fetch = fetch->next;
    return fetch;
}

static struct fetch *
begin_fetch(struct worker *worker, const struct store_key *key,
            const struct disk_extent *away)
{
    const struct node_effects *effects = node_effects(worker_node(worker));
    struct fetch **bucket = bucket_of(worker, away->place);
    struct fetch *fetch = find_fetch(worker, away->place);

    if (fetch != NULL) return fetch;
    if (state_of(worker)->fetch_bytes + charge_of(away) > BYTES_MAX)
        return NULL;
    fetch = mem_must_zero(sizeof(*fetch));
    if (!away->is_collection &&
        !prepare_read(fetch, away->place, away->bytes)) {
        mem_free(fetch);
        return NULL;
    }
    fetch->key = *key;
    fetch->key.name =
        bytes_of(mem_must_text(key->name.data, key->name.size), key->name.size);
    fetch->away = *away;
    fetch->next = *bucket;
    *bucket = fetch;
    state_of(worker)->fetch_bytes += charge_of(away);
    if (away->is_collection) {
        queue_load(worker, fetch);
    } else {
        effects->read(effects->self, worker_index(worker), &fetch->read);
    }
    return fetch;
}

static void
wait_for(struct fetch *fetch, struct session *session)
{
    struct waiter *waiter;

    for (waiter = fetch->waiters; waiter != NULL; waiter = waiter->next) {
        if (waiter->session == session) return;
    }
    waiter = mem_must_zero(sizeof(*waiter));
    waiter->session = session;
    waiter->next = fetch->waiters;
    fetch->waiters = waiter;
    session->fetches++;
}

/* If there are more than can be remembered, any might be one of them. */
static bool
was_in_vain(struct worker *worker, uint64_t place)
{
    uint32_t i;

    if (worker_env(worker)->now_ms >= state_of(worker)->vain_until_ms)
        state_of(worker)->vain_count = 0;
    for (i = 0; i < state_of(worker)->vain_count; i++) {
        if (state_of(worker)->vain_places[i] == place) return true;
    }
    return state_of(worker)->vain_count == FETCH_VAIN_MOST;
}

static void
note_in_vain(struct worker *worker, uint64_t place)
{
    if (!was_in_vain(worker, place))
        state_of(worker)->vain_places[state_of(worker)->vain_count++] = place;
    state_of(worker)->vain_until_ms = worker_env(worker)->now_ms + VAIN_MS;
}

bool
host_fetch(struct cmd_call *call, const struct store_key *key,
           const struct disk_extent *away)
{
    struct worker *worker = worker_of_call(call);
    struct session *session =
        call->env->router == NULL && !(call->client->flags & CLIENT_PROXY)
            ? session_of_call(call)
            : NULL;
    struct cmd_loads *loads = call->loads;
    struct fetch *fetch;
    bool is_new;

    if (node_effects(worker_node(worker))->read == NULL) return false;
    if (session != NULL && session->fetches == 0) {
        if (session->fetch_tries == TRIES_MAX) return false;
        session->fetch_tries++;
    }
    if (session == NULL && was_in_vain(worker, away->place))
        return false; /* the command reads by itself, and may fail */
    if (loads != NULL && loads->begun / TRIES_MAX >= loads->key_count)
        return false;
    is_new = find_fetch(worker, away->place) == NULL;
    fetch = begin_fetch(worker, key, away);
    if (fetch == NULL) return false;
    if (loads != NULL && is_new) loads->begun++;
    fetch->is_for_store = true;
    if (session != NULL) wait_for(fetch, session);
    return true;
}

static void
tell_waiters(struct worker *worker, struct fetch *fetch)
{
    while (fetch->waiters != NULL) {
        struct waiter *waiter = fetch->waiters;

        fetch->waiters = waiter->next;
        if (waiter->session != NULL && session_fetched(waiter->session))
            worker_wake(worker, waiter->session);
        mem_free(waiter);
    }
}

static void
tell_background(struct worker *worker, struct fetch *fetch, size_t got)
{
    while (fetch->background != NULL) {
        struct cold_read *read = fetch->background;

        fetch->background = read->next;
        cold_reads_finish(worker_shared(worker)->store, read,
                          bytes_of(fetch->read.out, got));
    }
}

static void
fetch_free(struct fetch *fetch)
{
    union {
        const char *in;
        void *out;
    } name = {.in = fetch->key.name.data};

    if (fetch->load != NULL) cold_load_deinit(fetch->load);
    mem_free(fetch->load);
    mem_free(name.out);
    mem_free(fetch->read.out);
    mem_free(fetch);
}

static void
end_fetch(struct worker *worker, struct fetch *fetch, bool is_back, size_t got)
{
    struct fetch **at = bucket_of(worker, fetch->away.place);

    while (*at != fetch)
        at = &(*at)->next;
    *at = fetch->next;
    if (fetch->away.is_collection) {
        for (at = &state_of(worker)->loads; *at != fetch;)
            at = &(*at)->next_load;
        *at = fetch->next_load;
        if (fetch->is_huge)
            atomic_store(is_loading_huge(worker_node(worker)), false);
    }
    state_of(worker)->fetch_bytes -= charge_of(&fetch->away);
    if (!is_back) note_in_vain(worker, fetch->away.place);
    tell_waiters(worker, fetch);
    if (fetch->background != NULL) {
        tell_background(worker, fetch, got);
        if (worker_ring(worker) != NULL)
            sets_note_value_read(ring_sets(worker_ring(worker)));
    }
    if (worker_coord(worker) != NULL && fetch->is_for_store)
        coord_changed(worker_coord(worker));
    fetch_free(fetch);
}

/* The command needs the collection even if no room can be made. */
static void
take_piece(struct worker *worker, struct fetch *fetch, struct bytes data)
{
    struct store *store = worker_shared(worker)->store;
    struct cold_piece next;

    cold_load_add(fetch->load, store, data);
    mem_free(fetch->read.out);
    fetch->read.out = NULL;
    store_tier_room(store, worker_env(worker)->wall_ms);
    if (cold_load_next(fetch->load, &next)) return;
    end_fetch(worker, fetch,
              disk_tier_finish_load(store, &fetch->key, fetch->load), 0);
}

void
worker_fetched(struct worker *worker, struct value_read *read, size_t got)
{
    struct fetch *fetch = (struct fetch *)(void *)read;
    struct store *store = worker_shared(worker)->store;

    if (fetch->away.is_collection) {
        take_piece(worker, fetch, bytes_of(read->out, got));
        return;
    }
    end_fetch(worker, fetch,
              !fetch->is_for_store ||
                  (store_make_room(store, got, worker_env(worker)->wall_ms) ==
                       ERR_OK &&
                   disk_tier_finish_fetch(store, &fetch->key, &fetch->away,
                                          bytes_of(read->out, got))),
              got);
}

/* Ask for a collection's next piece, unless one is being read. */
static void
read_next_piece(struct worker *worker, struct fetch *fetch)
{
    const struct node_effects *effects = node_effects(worker_node(worker));
    struct cold_piece piece;
    struct cold_load load;

    if (fetch->read.out != NULL) return;
    if (fetch->load == NULL) {
        if (!disk_tier_begin_load(worker_shared(worker)->store, &fetch->key,
                                  &load)) {
            end_fetch(worker, fetch, true, 0);
            return;
        }
        fetch->load = mem_must(sizeof(load));
        *fetch->load = load;
    }
    if (cold_load_next(fetch->load, &piece) &&
        prepare_read(fetch, piece.place, piece.bytes)) {
        effects->read(effects->self, worker_index(worker), &fetch->read);
    } else {
        end_fetch(worker, fetch, false, 0);
    }
}

/* Partly loaded collections cannot leave memory. Small ones therefore share a
 * budget, and beside them a worker loads one larger collection at a time. The
 * whole node loads only one that exceeds the budgets of all workers together.
 * Returns true if the oldest load waits for that, until a later turn. */
static bool
advance_loads(struct worker *worker)
{
    uint64_t node_budget =
        (uint64_t)settings_int(worker_shared(worker)->settings,
                               SETTING_MAXMEMORY) /
        LOAD_SHARE;
    uint64_t budget = node_budget / node_worker_count(worker_node(worker));
    bool is_waiting = false;
    struct fetch *fetch, *next;
    bool has_large = false;
    uint64_t small_bytes = 0;

    for (fetch = state_of(worker)->loads; fetch != NULL; fetch = next) {
        bool is_due;

        next = fetch->next_load;
        if (fetch->away.bytes > budget) {
            is_due = !has_large;
            has_large = true;
        } else {
            small_bytes += fetch->away.bytes;
            is_due = small_bytes <= budget;
        }
        if (is_due && fetch->away.bytes > node_budget && !fetch->is_huge) {
            fetch->is_huge =
                !atomic_exchange(is_loading_huge(worker_node(worker)), true);
            is_due = fetch->is_huge;
            is_waiting |= !is_due && fetch == state_of(worker)->loads;
        }
        if (is_due || fetch->load != NULL) read_next_piece(worker, fetch);
    }
    return is_waiting;
}

static void
start_background(struct worker *worker)
{
    struct store *store = worker_shared(worker)->store;
    struct cold_read *read;

    while ((read = cold_reads_next(store)) != NULL) {
        struct fetch *fetch = begin_fetch(worker, &read->key, &read->extent);

        if (fetch == NULL) {
            cold_reads_finish(store, read, bytes_of(NULL, 0));
            continue;
        }
        fetch->is_for_store |= !read->is_private;
        read->next = fetch->background;
        fetch->background = read;
    }
}

void
fetch_turn_end(struct worker *worker)
{
    if (node_effects(worker_node(worker))->read == NULL) return;
    start_background(worker);
    /* until a read is under way, whose end brings another turn */
    while (UNLIKELY(state_of(worker)->loads != NULL)) {
        if (advance_loads(worker)) break;
        if (state_of(worker)->loads != NULL &&
            state_of(worker)->loads->read.out != NULL)
            break;
    }
}

void
fetch_forget(struct worker *worker, const struct session *session)
{
    uint32_t i;

    for (i = 0; session->fetches > 0 && i < FETCH_CHAINS; i++) {
        const struct fetch *fetch;

        for (fetch = state_of(worker)->fetches[i]; fetch != NULL;
             fetch = fetch->next) {
            struct waiter *waiter;

            for (waiter = fetch->waiters; waiter != NULL; waiter = waiter->next)
                if (waiter->session == session) waiter->session = NULL;
        }
    }
}

static void
fetch_end(struct worker *worker)
{
    struct store *store = worker_shared(worker)->store;
    struct cold_read *read;
    uint32_t i;

    state_of(worker)->loads = NULL;
    for (i = 0; i < FETCH_CHAINS; i++) {
        while (state_of(worker)->fetches[i] != NULL) {
            struct fetch *fetch = state_of(worker)->fetches[i];

            state_of(worker)->fetches[i] = fetch->next;
            while (fetch->waiters != NULL) {
                struct waiter *next = fetch->waiters->next;

                mem_free(fetch->waiters);
                fetch->waiters = next;
            }
            tell_background(worker, fetch, 0);
            fetch_free(fetch);
        }
    }
    while ((read = cold_reads_next(store)) != NULL)
        cold_reads_finish(store, read, bytes_of(NULL, 0));
}

const struct service fetch_service = {
    .id = SERVICE_FETCH,
    .node_bytes = sizeof(atomic_bool),
    .worker_bytes = sizeof(struct fetching),
    .stop = fetch_end,
};
