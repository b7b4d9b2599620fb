#include "storage/txn/leases.h"

#include "base/memory.h"
#include "base/rule.h"

#include <stdlib.h>

/* A lease's entry in one slot's queue, which is a circular list. */
struct place_in_queue {
    struct place_in_queue *next, *prev;
    struct lease *lease;
    uint32_t slot;
};

struct lease {
    struct lease_request request;
    int64_t since_ms;
    bool is_granted;
    _Atomic bool is_ready;
    uint32_t count;
    struct place_in_queue places[];
};

struct slot_queue {
    struct lease *holder;
    struct place_in_queue *first;
};

void
leases_init(struct leases *leases, struct store *store)
{
    leases->store = store;
}

void
leases_deinit(struct leases *leases)
{
    mem_free(leases->queues);
    leases->queues = NULL;
}

uint64_t
leases_ticket(struct leases *leases)
{
    return atomic_fetch_add(&leases->tickets, 1) + 1;
}

enum lease_kind
leases_kind(const struct lease *lease)
{
    return lease->request.kind;
}

struct holder
leases_holder(struct leases *leases, uint32_t slot)
{
    struct holder holder = {0};
    const struct lease *lease;

    if (!store_is_leased(leases->store, slot)) return holder;
    lock_take(&leases->lock);
    lease = leases->queues[slot].holder;
    if (lease != NULL) {
        holder = (struct holder){lease->request.owner, lease->since_ms,
                                 lease->request.is_script};
    }
    lock_drop(&leases->lock);
    return holder;
}

/* ---- queues ---- */

static uint64_t
ticket_at(const struct place_in_queue *place)
{
    return place->lease->request.ticket;
}

static void
enqueue(struct slot_queue *queue, struct place_in_queue *place)
{
    struct place_in_queue *first = queue->first, *after;

    if (first == NULL) {
        queue->first = place->next = place->prev = place;
        return;
    }
    after = first->prev;
    if (ticket_at(place) < ticket_at(first)) {
        queue->first = place;
    } else {
        while (ticket_at(after) > ticket_at(place))
            after = after->prev;
    }
    place->prev = after;
    place->next = after->next;
    place->next->prev = after->next = place;
}

static void
dequeue(struct slot_queue *queue, struct place_in_queue *place)
{
    place->prev->next = place->next;
    place->next->prev = place->prev;
    if (queue->first == place)
        queue->first = place->next != place ? place->next : NULL;
}

static bool
is_its_turn(const struct leases *leases, const struct lease *lease)
{
    uint32_t i;

    for (i = 0; i < lease->count; i++) {
        const struct slot_queue *queue = &leases->queues[lease->places[i].slot];

        if (lease->request.kind == LEASE_COMMAND
                ? queue->holder != NULL
                : queue->holder != NULL || queue->first != &lease->places[i])
            return false;
    }
    return true;
}

/* Mark the waiters that can run, up to the first that will take the slot. */
static uint64_t
mark_ready(const struct leases *leases, const struct slot_queue *queue)
{
    const struct place_in_queue *place = queue->first;
    uint64_t workers = 0;

    if (place == NULL || queue->holder != NULL) return 0;
    do {
        struct lease *lease = place->lease;

        if (is_its_turn(leases, lease)) {
            if (!atomic_exchange(&lease->is_ready, true))
                workers |= UINT64_C(1) << lease->request.worker;
            if (lease->request.kind != LEASE_COMMAND) break;
        }
        place = place->next;
    } while (place != queue->first);
    return workers;
}

/* ---- leases ---- */

static int
compare_places(const void *a, const void *b)
{
    const struct place_in_queue *left = a, *right = b;

    return (left->slot > right->slot) - (left->slot < right->slot);
}

struct lease *
leases_enter(struct leases *leases, const struct lease_request *request,
             const uint16_t *slots, uint32_t count)
{
    struct lease *lease =
        mem_must_zero(sizeof(*lease) + count * sizeof(*lease->places));
    uint32_t last = UINT32_MAX, i;

    lease->request = *request;
    for (i = 0; i < count; i++)
        lease->places[i].slot = slots[i];
    qsort(lease->places, count, sizeof(*lease->places), compare_places);
    lock_take(&leases->lock);
    if (leases->queues == NULL) {
        leases->queues = mem_must_zero(store_slot_count(leases->store) *
                                       sizeof(*leases->queues));
    }
    for (i = 0; i < count; i++) {
        uint32_t slot = lease->places[i].slot;
        const struct lease *holder = leases->queues[slot].holder;
        struct place_in_queue *place = &lease->places[lease->count];

        if (slot == last ||
            (holder != NULL && holder->request.owner == request->owner))
            continue;
        *place = (struct place_in_queue){.lease = lease, .slot = last = slot};
        enqueue(&leases->queues[slot], place);
        lease->count++;
    }
    lock_drop(&leases->lock);
    if (lease->count > 0) return lease;
    mem_free(lease);
    return NULL;
}

static void
set_holder(struct leases *leases, struct lease *lease, bool is_holder)
{
    uint32_t i;

    for (i = 0; i < lease->count; i++) {
        uint32_t slot = lease->places[i].slot;

        ASSERT_RULE(1,
                    leases->queues[slot].holder == (is_holder ? NULL : lease));
        leases->queues[slot].holder = is_holder ? lease : NULL;
        store_set_leased(leases->store, slot, is_holder);
    }
    atomic_fetch_add(&leases->held, is_holder ? 1 : UINT32_MAX);
}

static void
dequeue_all(struct leases *leases, struct lease *lease)
{
    uint32_t i;

    for (i = 0; i < lease->count; i++)
        dequeue(&leases->queues[lease->places[i].slot], &lease->places[i]);
}

bool
leases_try(struct leases *leases, struct lease *lease, int64_t now_ms)
{
    ASSERT(lease->request.kind != LEASE_COMMAND);
    if (lease->is_granted) return true;
    lock_take(&leases->lock);
    atomic_store(&lease->is_ready, false);
    if (is_its_turn(leases, lease)) {
        dequeue_all(leases, lease);
        set_holder(leases, lease, true);
        lease->is_granted = true;
        lease->since_ms = now_ms;
    }
    lock_drop(&leases->lock);
    return lease->is_granted;
}

bool
leases_is_ready(struct lease *lease)
{
    return atomic_load(&lease->is_ready) &&
           atomic_exchange(&lease->is_ready, false);
}

uint64_t
leases_leave(struct leases *leases, struct lease *lease)
{
    uint64_t workers = 0;
    uint32_t i;

    if (lease == NULL) return 0;
    lock_take(&leases->lock);
    if (lease->is_granted) {
        set_holder(leases, lease, false);
    } else {
        dequeue_all(leases, lease);
    }
    for (i = 0; i < lease->count; i++)
        workers |= mark_ready(leases, &leases->queues[lease->places[i].slot]);
    lock_drop(&leases->lock);
    mem_free(lease);
    if (workers != 0) atomic_fetch_or(&leases->ready_workers, workers);
    return workers;
}
