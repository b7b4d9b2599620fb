/*
 * Values that a worker's clients look at and that are on disk. Each is read
 * once, whoever waits for it; meanwhile its clients stand still, and all others
 * go on.
 *
 *     command --away?--> fetch_value --read, an effect--> worker_fetched
 *        ^                                                     |
 *        +---- the session runs it again <-- back in memory <--+
 *
 * In a ring the command belongs to an op of coord/, which tries again. What was
 * read in vain is remembered meanwhile: once there is nothing else left to
 * read, the command runs, finds out by itself, and other owners are asked.
 */
#include "node/inside.h"

#include "base/err.h"
#include "base/memory.h"
#include "coord/coord.h"

enum {
    TRIES_MAX = 3, /* then the command reads by itself: memory is too short for
                    * what it needs to stay until its turn */
    BYTES_MAX = 256 * 1024 * 1024, /* being read for one worker */
    VAIN_MS = 2000,                /* an op of coord/ has ended by then */
};

struct waiter {
    struct waiter *next;
    struct session *session; /* NULL: it has gone */
};

/* What stands behind a struct value_read. */
struct fetch {
    struct value_read read; /* first */
    struct fetch *next;     /* in its chain */
    struct store_key key;   /* its name is owned */
    struct disk_extent away;
    struct waiter *waiters; /* owned */
};

static struct fetch **
chain_of(struct worker *worker, uint64_t place)
{
    return &worker->fetches[(place >> 4 ^ place >> 32) % FETCH_CHAINS];
}

static struct fetch *
begin_fetch(struct worker *worker, const struct store_key *key,
            const struct disk_extent *away)
{
    const struct node_effects *effects = &worker->node->effects;
    struct fetch **chain = chain_of(worker, away->place), *fetch;

    for (fetch = *chain; fetch != NULL; fetch = fetch->next) {
        if (fetch->away.place == away->place) return fetch;
    }
    if (worker->fetch_bytes + away->bytes > BYTES_MAX) return NULL;
    fetch = mem_must_zero(sizeof(*fetch));
    fetch->read = (struct value_read){.place = away->place,
                                      .bytes = away->bytes,
                                      .out = mem_try(away->bytes)};
    if (fetch->read.out == NULL) {
        mem_free(fetch);
        return NULL;
    }
    fetch->key = *key;
    fetch->key.name =
        bytes_of(mem_must_text(key->name.data, key->name.size), key->name.size);
    fetch->away = *away;
    fetch->next = *chain;
    *chain = fetch;
    worker->fetch_bytes += away->bytes;
    effects->read(effects->self, worker->index, &fetch->read);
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

    if (worker->env->now_ms >= worker->vain_until_ms) worker->vain_count = 0;
    for (i = 0; i < worker->vain_count; i++) {
        if (worker->vain_places[i] == place) return true;
    }
    return worker->vain_count == FETCH_VAIN_MOST;
}

static void
note_in_vain(struct worker *worker, uint64_t place)
{
    if (!was_in_vain(worker, place))
        worker->vain_places[worker->vain_count++] = place;
    worker->vain_until_ms = worker->env->now_ms + VAIN_MS;
}

bool
host_fetch(struct cmd_call *call, const struct store_key *key,
           const struct disk_extent *away)
{
    struct worker *worker = inside_worker(call);
    struct session *session =
        call->env->router == NULL && !(call->client->flags & CLIENT_PROXY)
            ? inside_session(call)
            : NULL;
    struct fetch *fetch;

    if (worker->node->effects.read == NULL) return false;
    if (session != NULL && session->fetches == 0) {
        if (session->fetch_tries == TRIES_MAX) return false;
        session->fetch_tries++;
    }
    if (session == NULL && was_in_vain(worker, away->place))
        return false; /* the command reads by itself, and may fail */
    fetch = begin_fetch(worker, key, away);
    if (fetch == NULL) return false;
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
            inside_wake(worker, waiter->session);
        mem_free(waiter);
    }
}

static void
fetch_free(struct fetch *fetch)
{
    union {
        const char *in;
        void *out;
    } name = {.in = fetch->key.name.data};

    mem_free(name.out);
    mem_free(fetch->read.out);
    mem_free(fetch);
}

void
worker_fetched(struct worker *worker, struct value_read *read, size_t got)
{
    struct fetch *fetch = (struct fetch *)(void *)read;
    struct fetch **at = chain_of(worker, fetch->away.place);
    struct store *store = worker->env->shared->store;

    while (*at != fetch)
        at = &(*at)->next;
    *at = fetch->next;
    worker->fetch_bytes -= fetch->away.bytes;
    if (store_make_room(store, got, worker->env->wall_ms) != ERR_OK ||
        !disk_tier_finish_fetch(store, &fetch->key, &fetch->away,
                                bytes_of(read->out, got))) {
        note_in_vain(worker, fetch->away.place);
    }
    tell_waiters(worker, fetch);
    if (worker->coord != NULL) coord_changed(worker->coord);
    fetch_free(fetch);
}

void
fetch_forget(struct worker *worker, const struct session *session)
{
    uint32_t i;

    for (i = 0; session->fetches > 0 && i < FETCH_CHAINS; i++) {
        const struct fetch *fetch;

        for (fetch = worker->fetches[i]; fetch != NULL; fetch = fetch->next) {
            struct waiter *waiter;

            for (waiter = fetch->waiters; waiter != NULL; waiter = waiter->next)
                if (waiter->session == session) waiter->session = NULL;
        }
    }
}

void
fetch_end(struct worker *worker)
{
    uint32_t i;

    for (i = 0; i < FETCH_CHAINS; i++) {
        while (worker->fetches[i] != NULL) {
            struct fetch *fetch = worker->fetches[i];

            worker->fetches[i] = fetch->next;
            while (fetch->waiters != NULL) {
                struct waiter *next = fetch->waiters->next;

                mem_free(fetch->waiters);
                fetch->waiters = next;
            }
            fetch_free(fetch);
        }
    }
}
