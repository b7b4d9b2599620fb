/*
 *     watched key --> queue for a condition --> waiters, by ticket
 *
 * Each level is also in a hash index, and exists only while it has a waiter.
 * Every waiter is in one of two lists by expiry. All leases in a list are
 * equally long, so appending keeps it sorted.
 *
 * Every write to the store calls waiters_touch(). A table of counters by key
 * hash lets nearly all of those calls return without the lock.
 */
#include "redis/pubsub/waiters.h"

#include "base/dlist.h"
#include "base/err.h"
#include "base/hash.h"
#include "base/hash_index.h"
#include "base/lock.h"
#include "base/memory.h"

enum { FILTER_SIZE = 4096, RECHECK_MS = 1000 };

struct watched_key {
    struct hash_link by_hash;
    struct dlist queues, in_touched;
    struct store_key key; /* its name follows the structure */
};

struct queue {
    struct hash_link by_hash;
    struct dlist waiters, in_key;
    struct watched_key *key;
    uint64_t length;
    struct wait_condition condition; /* its detail follows the structure */
};

struct waiter {
    struct hash_link by_hash; /* of the key and the id */
    struct dlist in_queue, in_leases;
    struct queue *queue;
    struct waiter_id id;
    uint64_t ticket;
    int64_t added_ms, expires_ms;
    bool is_woken;
};

/* A worker that renews its waiters together. */
struct renewer {
    struct hash_link by_hash;
    struct dlist in_renewers; /* by expiry */
    struct waiter_id oldest;
    uint64_t token;
    int64_t expires_ms;
};

struct waiters {
    _Atomic uint64_t key_count;
    _Atomic bool has_touched;
    _Atomic uint32_t filter[FILTER_SIZE];
    struct lock lock; /* of what follows */
    struct hash_index keys, queues, waiters, renewers;
    struct dlist touched, waiting, woken, renewing;
    int64_t recheck_ms;
    uint64_t last_ticket;
};

/* ---- lookup ---- */

static bool
is_same_key(const struct store_key *a, const struct store_key *b)
{
    return a->db == b->db && bytes_equal(a->name, b->name);
}

static bool
is_same_id(struct waiter_id a, struct waiter_id b)
{
    return a.serial == b.serial && a.node == b.node && a.worker == b.worker;
}

static uint64_t
queue_hash(const struct wait_request *request)
{
    return hash_mix(request->key->hash + request->condition.kind,
                    hash_plain(request->condition.detail));
}

static uint64_t
waiter_hash(const struct store_key *key, struct waiter_id id)
{
    return hash_mix(key->hash + ((uint64_t)id.node << 8 | id.worker),
                    id.serial);
}

static struct watched_key *
find_key(const struct waiters *all, const struct store_key *key)
{
    struct hash_link *link = hash_index_first(&all->keys, key->hash);

    for (; link != NULL; link = hash_index_next(link)) {
        struct watched_key *watched =
            CONTAINER_OF(link, struct watched_key, by_hash);

        if (is_same_key(&watched->key, key)) return watched;
    }
    return NULL;
}

static struct queue *
find_queue(const struct waiters *all, const struct wait_request *request)
{
    struct hash_link *link =
        hash_index_first(&all->queues, queue_hash(request));

    for (; link != NULL; link = hash_index_next(link)) {
        struct queue *queue = CONTAINER_OF(link, struct queue, by_hash);

        if (queue->condition.kind == request->condition.kind &&
            bytes_equal(queue->condition.detail, request->condition.detail) &&
            is_same_key(&queue->key->key, request->key))
            return queue;
    }
    return NULL;
}

/* Look in one queue, or with NULL in all queues of the key. */
static struct waiter *
find_waiter(const struct waiters *all, const struct store_key *key,
            const struct queue *queue, struct waiter_id id)
{
    struct hash_link *link =
        hash_index_first(&all->waiters, waiter_hash(key, id));

    for (; link != NULL; link = hash_index_next(link)) {
        struct waiter *waiter = CONTAINER_OF(link, struct waiter, by_hash);

        if (is_same_id(waiter->id, id) &&
            (queue != NULL ? waiter->queue == queue
                           : is_same_key(&waiter->queue->key->key, key)))
            return waiter;
    }
    return NULL;
}

static struct waiter *
waiter_at(struct dlist *link)
{
    return CONTAINER_OF(link, struct waiter, in_queue);
}

static uint64_t
renewer_hash(struct waiter_id id)
{
    return hash_mix((uint64_t)id.node << 8 | id.worker, 1);
}

static struct renewer *
find_renewer(const struct waiters *all, struct waiter_id id)
{
    struct hash_link *link = hash_index_first(&all->renewers, renewer_hash(id));

    for (; link != NULL; link = hash_index_next(link)) {
        struct renewer *renewer = CONTAINER_OF(link, struct renewer, by_hash);

        if (renewer->oldest.node == id.node &&
            renewer->oldest.worker == id.worker)
            return renewer;
    }
    return NULL;
}

static void
note_loss(struct waiters *all, struct waiter_id id)
{
    struct renewer *renewer = find_renewer(all, id);

    if (renewer != NULL) renewer->token = ++all->last_ticket;
}

/* ---- changed keys ---- */

static void
touch(struct waiters *all, struct watched_key *watched)
{
    if (!dlist_is_empty(&watched->in_touched)) return;
    dlist_append(&all->touched, &watched->in_touched);
    atomic_store(&all->has_touched, true);
}

static NOINLINE void
touch_hash(struct waiters *all, uint64_t hash)
{
    struct hash_link *link;

    lock_take(&all->lock);
    for (link = hash_index_first(&all->keys, hash); link != NULL;
         link = hash_index_next(link))
        touch(all, CONTAINER_OF(link, struct watched_key, by_hash));
    lock_drop(&all->lock);
}

void
waiters_touch(struct waiters *all, uint64_t hash)
{
    /* The slot's lock orders these loads after the registration. */
    if (atomic_load_explicit(&all->key_count, memory_order_relaxed) > 0 &&
        atomic_load_explicit(&all->filter[hash % FILTER_SIZE],
                             memory_order_relaxed) > 0)
        touch_hash(all, hash);
}

bool
waiters_has_touched(const struct waiters *all)
{
    return atomic_load_explicit(&all->has_touched, memory_order_relaxed);
}

bool
waiters_take_touched(struct waiters *all, struct buf *name,
                     struct store_key *key)
{
    bool is_found = false;

    lock_take(&all->lock);
    while (!is_found && !dlist_is_empty(&all->touched)) {
        struct watched_key *watched =
            CONTAINER_OF(all->touched.next, struct watched_key, in_touched);

        dlist_remove(&watched->in_touched);
        *key = watched->key;
        name->used = 0;
        is_found = buf_add(name, key->name.data, key->name.size) == ERR_OK;
        key->name = buf_bytes(name);
    }
    atomic_store(&all->has_touched, !dlist_is_empty(&all->touched));
    lock_drop(&all->lock);
    return is_found;
}

/* ---- adding ---- */

/* Copy `bytes` to the space behind a structure. */
static struct bytes
copy_behind(void *end, struct bytes bytes)
{
    if (bytes.size > 0) memcpy(end, bytes.data, bytes.size);
    return bytes_of(end, bytes.size);
}

static struct watched_key *
new_key(struct waiters *all, const struct store_key *key)
{
    struct watched_key *watched = mem_try(sizeof(*watched) + key->name.size);

    if (watched == NULL) return NULL;
    watched->key = *key;
    watched->key.name = copy_behind(watched + 1, key->name);
    dlist_init(&watched->queues);
    dlist_init(&watched->in_touched);
    hash_index_add(&all->keys, &watched->by_hash, key->hash);
    atomic_fetch_add(&all->filter[key->hash % FILTER_SIZE], 1);
    atomic_fetch_add(&all->key_count, 1);
    return watched;
}

static struct queue *
new_queue(struct waiters *all, const struct wait_request *request)
{
    struct bytes detail = request->condition.detail;
    struct queue *queue = mem_try(sizeof(*queue) + detail.size);
    struct watched_key *watched = find_key(all, request->key);

    if (queue != NULL && watched == NULL) watched = new_key(all, request->key);
    if (queue == NULL || watched == NULL) {
        mem_free(queue);
        return NULL;
    }
    *queue = (struct queue){.key = watched, .condition = request->condition};
    queue->condition.detail = copy_behind(queue + 1, detail);
    dlist_init(&queue->waiters);
    dlist_append(&watched->queues, &queue->in_key);
    hash_index_add(&all->queues, &queue->by_hash, queue_hash(request));
    return queue;
}

static struct waiter *
new_waiter(struct waiters *all, struct queue *queue,
           const struct wait_request *request)
{
    struct waiter *waiter =
        all->waiters.count < WAITERS_MAX ? mem_try(sizeof(*waiter)) : NULL;
    struct dlist *place;

    if (waiter != NULL && queue == NULL) queue = new_queue(all, request);
    if (waiter == NULL || queue == NULL) {
        mem_free(waiter);
        return NULL;
    }
    *waiter = (struct waiter){
        .queue = queue, .id = request->id, .ticket = request->ticket};
    place = queue->waiters.prev;
    while (place != &queue->waiters &&
           waiter_at(place)->ticket > waiter->ticket)
        place = place->prev;
    dlist_insert_after(place, &waiter->in_queue);
    dlist_init(&waiter->in_leases);
    hash_index_add(&all->waiters, &waiter->by_hash,
                   waiter_hash(request->key, request->id));
    queue->length++;
    return waiter;
}

static void
lease(struct waiters *all, struct waiter *waiter, bool is_woken, int64_t now_ms)
{
    waiter->is_woken = is_woken;
    waiter->expires_ms =
        now_ms + (is_woken ? WAITERS_TURN_MS : WAITERS_LEASE_MS);
    dlist_remove(&waiter->in_leases);
    dlist_append(is_woken ? &all->woken : &all->waiting, &waiter->in_leases);
}

uint64_t
waiters_new_ticket(struct waiters *all, uint64_t wall_us)
{
    uint64_t ticket;

    lock_take(&all->lock);
    ticket = all->last_ticket = max_u64(all->last_ticket + 1, wall_us);
    lock_drop(&all->lock);
    return ticket;
}

void
waiters_add(struct waiters *all, const struct wait_request *request,
            bool is_woken, int64_t now_ms)
{
    struct waiter *waiter = NULL;
    struct queue *queue;

    ASSERT(request->ticket != 0);
    lock_take(&all->lock);
    all->last_ticket = max_u64(all->last_ticket, request->ticket);
    queue = find_queue(all, request);
    if (queue != NULL)
        waiter = find_waiter(all, request->key, queue, request->id);
    if (waiter == NULL) waiter = new_waiter(all, queue, request);
    if (waiter != NULL) {
        /* It lost its turn, perhaps to a waiter that must now be woken. */
        if (waiter->is_woken && !is_woken) touch(all, waiter->queue->key);
        lease(all, waiter, is_woken, now_ms);
        waiter->added_ms = now_ms;
    } else {
        note_loss(all, request->id);
    }
    lock_drop(&all->lock);
}

uint64_t
waiters_renew(struct waiters *all, struct waiter_id oldest, uint64_t wall_us,
              int64_t now_ms)
{
    uint64_t token = waiters_new_ticket(all, wall_us);
    struct renewer *renewer;

    lock_take(&all->lock);
    renewer = find_renewer(all, oldest);
    if (renewer == NULL) {
        renewer = mem_must_zero(sizeof(*renewer));
        renewer->token = token;
        hash_index_add(&all->renewers, &renewer->by_hash, renewer_hash(oldest));
    } else {
        dlist_remove(&renewer->in_renewers);
    }
    dlist_append(&all->renewing, &renewer->in_renewers);
    renewer->oldest = oldest;
    renewer->expires_ms = now_ms + WAITERS_LEASE_MS;
    token = renewer->token;
    lock_drop(&all->lock);
    return token;
}

uint64_t
waiters_rivals(struct waiters *all, const struct wait_request *request)
{
    const struct queue *queue;
    uint64_t rivals = 0;

    if (request->condition.kind == WAIT_ENTRY || waiters_key_count(all) == 0)
        return 0;
    lock_take(&all->lock);
    queue = find_queue(all, request);
    if (queue != NULL) {
        const struct waiter *first = waiter_at(queue->waiters.next);

        if (!is_same_id(first->id, request->id) &&
            (request->ticket == 0 || first->ticket <= request->ticket)) {
            rivals = queue->length - (find_waiter(all, request->key, queue,
                                                  request->id) != NULL);
        }
    }
    lock_drop(&all->lock);
    return rivals;
}

/* ---- removing ---- */

static void
free_queue(struct waiters *all, struct queue *queue)
{
    struct watched_key *watched = queue->key;

    dlist_remove(&queue->in_key);
    hash_index_remove(&all->queues, &queue->by_hash);
    mem_free(queue);
    if (!dlist_is_empty(&watched->queues)) return;
    dlist_remove(&watched->in_touched);
    hash_index_remove(&all->keys, &watched->by_hash);
    atomic_fetch_sub(&all->filter[watched->key.hash % FILTER_SIZE], 1);
    atomic_fetch_sub(&all->key_count, 1);
    mem_free(watched);
}

static void
drop(struct waiters *all, struct waiter *waiter)
{
    struct queue *queue = waiter->queue;
    bool was_first = queue->waiters.next == &waiter->in_queue;

    dlist_remove(&waiter->in_queue);
    dlist_remove(&waiter->in_leases);
    hash_index_remove(&all->waiters, &waiter->by_hash);
    mem_free(waiter);
    if (--queue->length == 0) {
        free_queue(all, queue);
    } else if (was_first && queue->condition.kind != WAIT_ENTRY) {
        touch(all, queue->key); /* the turn passes on */
    }
}

void
waiters_remove(struct waiters *all, const struct store_key *key,
               struct waiter_id id)
{
    struct waiter *waiter;

    lock_take(&all->lock);
    while ((waiter = find_waiter(all, key, NULL, id)) != NULL)
        drop(all, waiter);
    lock_drop(&all->lock);
}

static bool
is_renewed(const struct waiters *all, const struct waiter *waiter,
           int64_t now_ms)
{
    const struct renewer *renewer = find_renewer(all, waiter->id);

    return renewer != NULL && waiter->id.serial >= renewer->oldest.serial &&
           now_ms < waiter->added_ms + WAITERS_LIFE_MS;
}

static void
expire_list(struct waiters *all, struct dlist *list, int64_t now_ms)
{
    struct dlist *link, *next;

    for (link = list->next; link != list; link = next) {
        struct waiter *waiter = CONTAINER_OF(link, struct waiter, in_leases);

        if (waiter->expires_ms > now_ms) return;
        next = link->next;
        if (list == &all->waiting && is_renewed(all, waiter, now_ms)) {
            lease(all, waiter, false, now_ms);
        } else {
            note_loss(all, waiter->id);
            drop(all, waiter);
        }
    }
}

static void
expire_renewers(struct waiters *all, int64_t now_ms)
{
    struct dlist *link, *next;

    for (link = all->renewing.next; link != &all->renewing; link = next) {
        struct renewer *renewer =
            CONTAINER_OF(link, struct renewer, in_renewers);

        if (renewer->expires_ms > now_ms) return;
        next = link->next;
        dlist_remove(link);
        hash_index_remove(&all->renewers, &renewer->by_hash);
        mem_free(renewer);
    }
}

/* A flush or a key's expiry ends a consumer group without a write to its key.
 * Clients that do not probe rely on this check. */
static void
recheck_keys(struct waiters *all, int64_t now_ms)
{
    if (all->renewers.count == 0 || now_ms < all->recheck_ms) return;
    all->recheck_ms = now_ms + RECHECK_MS;
    for (struct dlist *link = all->waiting.next; link != &all->waiting;
         link = link->next)
        touch(all, CONTAINER_OF(link, struct waiter, in_leases)->queue->key);
}

void
waiters_expire(struct waiters *all, int64_t now_ms)
{
    lock_take(&all->lock);
    expire_renewers(all, now_ms);
    expire_list(all, &all->woken, now_ms);
    expire_list(all, &all->waiting, now_ms);
    recheck_keys(all, now_ms);
    lock_drop(&all->lock);
}

/* ---- waking ---- */

/* Move the waiters that cannot be reached to the list `lost`. */
static void
wake_queue(struct waiters *all, struct queue *queue, const struct waker *waker,
           int64_t now_ms, struct dlist *lost)
{
    bool is_shared = queue->condition.kind == WAIT_ENTRY;
    struct dlist *link = queue->waiters.next;

    if ((!is_shared && waiter_at(link)->is_woken) ||
        !waker->holds(waker->self, &queue->condition))
        return;
    for (; link != &queue->waiters; link = link->next) {
        struct waiter *waiter = waiter_at(link);

        if (!waiter->is_woken && !waker->wake(waker->self, waiter->id)) {
            dlist_remove(&waiter->in_leases);
            dlist_append(lost, &waiter->in_leases);
            continue;
        }
        if (!waiter->is_woken) lease(all, waiter, true, now_ms);
        if (!is_shared) return;
    }
}

void
waiters_wake(struct waiters *all, const struct store_key *key,
             const struct waker *waker, int64_t now_ms)
{
    struct watched_key *watched;
    struct dlist lost, *link;

    dlist_init(&lost);
    lock_take(&all->lock);
    watched = find_key(all, key);
    for (link = watched != NULL ? watched->queues.next : NULL;
         link != NULL && link != &watched->queues; link = link->next) {
        wake_queue(all, CONTAINER_OF(link, struct queue, in_key), waker, now_ms,
                   &lost);
    }
    expire_list(all, &lost, INT64_MAX);
    lock_drop(&all->lock);
}

/* ---- the registry ---- */

struct waiters *
waiters_new(void)
{
    struct waiters *all = mem_must_zero(sizeof(*all));

    dlist_init(&all->touched);
    dlist_init(&all->waiting);
    dlist_init(&all->woken);
    dlist_init(&all->renewing);
    return all;
}

void
waiters_free(struct waiters *all)
{
    waiters_expire(all, INT64_MAX);
    mem_free(all);
}

uint64_t
waiters_key_count(const struct waiters *all)
{
    return atomic_load_explicit(&all->key_count, memory_order_relaxed);
}
