#include "cluster/replication/hints/delivery.h"

#include "base/memory.h"
#include "base/timing.h"

/* The state of a slot is 0, UNDELIVERED or a term, and perhaps FRESH. */
#define UNDELIVERED UINT64_C(1)
/* It was written after the last request for a confirmation. */
#define FRESH (UINT64_C(1) << 63)

enum {
    SURVEY_MS = 20,
    SILENCES_MAX = 6,
    FULL_MS = 1000, /* before a target without space is tried again */
    BATCH_BYTES = 128 * 1024,
    BATCHES_MAX = 8, /* that are unanswered */
    LISTED = 128,
    LISTS_PER_BATCH = 32,
};

/* One visit of all slots that have one target. */
struct delivery_pass {
    struct delivery_pass *next;
    struct delivery_target target;
    uint64_t id; /* of its first message; answers count only in order */
    uint32_t first_slot, slot;
    uint64_t hash; /* where the slot goes on; 0: it has not begun */
    uint32_t answered, unanswered;
    uint32_t
        starts[BATCHES_MAX]; /* the first slots of the unanswered batches */
    bool is_confirming;
    uint8_t silences; /* each doubles its wait; one link reset counts once */
    int64_t heard_ms;
};

static uint64_t
term_of(const struct delivery *delivery, uint32_t slot)
{
    return delivery->slots[slot] & ~FRESH;
}

static struct delivery_target
target_of(const struct delivery *delivery, uint32_t slot)
{
    return delivery->host->target(delivery->host->links.context, slot);
}

static void
note(struct delivery *delivery, uint32_t slot, uint64_t term)
{
    uint64_t known;

    if (delivery->slots == NULL)
        delivery->slots = mem_must_zero(store_slot_count(delivery->store) *
                                        sizeof(*delivery->slots));
    known = term_of(delivery, slot);
    delivery->unclean_count += known == 0;
    delivery->slots[slot] =
        FRESH |
        (term != 0 && (known == 0 || known == term) ? term : UNDELIVERED);
}

void
delivery_note(struct delivery *delivery, uint32_t slot, uint64_t term)
{
    note(delivery, slot, term);
    if (delivery->twin != NULL && !delivery_is_clean(delivery->twin, slot))
        note(delivery->twin, slot, 0);
}

static int64_t
silent_ms(const struct delivery *delivery)
{
    return delivery->host->silent_ms != 0 ? delivery->host->silent_ms
                                          : HANDOFF_SILENT_MS;
}

static uint32_t
first_unanswered(const struct delivery_pass *pass)
{
    return pass->unanswered > 0 ? pass->starts[pass->answered % BATCHES_MAX]
                                : pass->slot;
}

/* What an interrupted pass has sent may not have arrived. */
static void
end_pass(struct delivery *delivery, struct delivery_pass **link)
{
    struct delivery_pass *pass = *link;
    uint32_t slot_count = store_slot_count(delivery->store);
    uint32_t slot = first_unanswered(pass);

    for (; !pass->is_confirming && slot <= pass->slot && slot < slot_count;
         slot++) {
        if (term_of(delivery, slot) == pass->target.term)
            delivery->slots[slot] = UNDELIVERED;
    }
    *link = pass->next;
    mem_free(pass);
}

void
delivery_deinit(struct delivery *delivery)
{
    while (delivery->passes != NULL)
        end_pass(delivery, &delivery->passes);
    mem_free(delivery->slots);
    delivery->slots = NULL;
}

static const struct delivery_pass *
find_pass(const struct delivery *delivery, uint64_t term)
{
    const struct delivery_pass *pass = delivery->passes;

    while (pass != NULL && pass->target.term != term)
        pass = pass->next;
    return pass;
}

bool
delivery_is_done(const struct delivery *delivery, const uint32_t *slots,
                 uint32_t count, uint64_t term)
{
    const struct delivery_pass *pass = find_pass(delivery, term);

    for (uint32_t i = 0; i < count; i++) {
        if (!delivery_is_clean(delivery, slots[i]) &&
            term_of(delivery, slots[i]) != term)
            return false;
    }
    return pass == NULL || pass->is_confirming;
}

bool
delivery_has_arrived(const struct delivery *delivery, uint32_t slot,
                     uint64_t term)
{
    const struct delivery_pass *pass = find_pass(delivery, term);

    return delivery_is_clean(delivery, slot) ||
           (term_of(delivery, slot) == term &&
            (pass == NULL || pass->is_confirming || slot > pass->slot ||
             slot < first_unanswered(pass)));
}

static void
survey(struct delivery *delivery, int64_t now_ms)
{
    const struct delivery_host *host = delivery->host;

    for (uint32_t slot = 0; slot < store_slot_count(delivery->store); slot++) {
        struct delivery_target target;
        struct delivery_pass *pass;

        if (delivery->slots[slot] == 0) continue;
        target = target_of(delivery, slot);
        if (target.term == 0 ||
            (!target.can_confirm &&
             (target.has_all || term_of(delivery, slot) == target.term)) ||
            find_pass(delivery, target.term) != NULL)
            continue;
        pass = mem_must(sizeof(*pass));
        *pass = (struct delivery_pass){.next = delivery->passes,
                                       .target = target,
                                       .id = host->new_id(host->links.context),
                                       .first_slot = slot,
                                       .slot = slot,
                                       .silences = delivery->silences,
                                       .heard_ms = now_ms};
        delivery->passes = pass;
    }
}

/* Add some of the current slot's cells, and move on. A value that cannot be
 * loaded is lost here. */
static void
list_cells(struct delivery *delivery, struct delivery_pass *pass,
           struct stamp since, struct buf *cells)
{
    struct store *store = delivery->store;
    struct store_entry entries[LISTED];
    uint32_t slot = pass->slot, count;
    uint64_t next;

    store_lock(store, slot);
    if (pass->hash == 0) cell_export_floors(store, slot, since, cells);
    count = store_entries(store, slot, pass->hash, LISTED, entries, &next);
    for (uint32_t i = 0; i < count; i++) {
        size_t used = cells->used;

        if (i > 0 && used >= BATCH_BYTES &&
            entries[i].hash != entries[i - 1].hash) {
            next = entries[i].hash;
            break;
        }
        if (since.bits != SINCE_EVER.bits &&
            entries[i].newest.bits <= since.bits)
            continue;
        if (cell_export(store, slot, entries[i].hash, since, cells))
            delivery->delivered_count += cells->used > used;
    }
    store_unlock(store, slot);
    pass->hash = next;
    pass->slot += next == 0;
}

/* Return true if the pass has to list the slot, which then counts as delivered.
 * A write during the listing undoes that. */
static bool
claim_slot(struct delivery *delivery, const struct delivery_pass *pass)
{
    uint64_t term = term_of(delivery, pass->slot);

    if (term == 0 || term == pass->target.term ||
        target_of(delivery, pass->slot).term != pass->target.term)
        return false;
    delivery->slots[pass->slot] = pass->target.term;
    return !pass->target.has_all;
}

static void
send_message(struct delivery *delivery, struct delivery_pass *pass,
             struct cells_message message, int64_t now_ms)
{
    const struct cells_links *links = &delivery->host->links;

    message.id = pass->id + pass->answered + pass->unanswered;
    message.copies = pass->target.has_all ? 0 : delivery->copies;
    message.set = pass->target.set;
    message.term = pass->target.term;
    if (pass->unanswered++ == 0) pass->heard_ms = now_ms;
    links->send(links->context, pass->target.node, &message);
}

static void
send_batch(struct delivery *delivery, struct delivery_pass *pass,
           struct stamp since, int64_t now_ms)
{
    uint32_t slot_count = store_slot_count(delivery->store), lists = 0;
    struct buf cells = {0};

    pass->starts[(pass->answered + pass->unanswered) % BATCHES_MAX] =
        pass->slot;
    while (pass->slot < slot_count && lists < LISTS_PER_BATCH &&
           cells.used < BATCH_BYTES) {
        if (pass->hash == 0 && !claim_slot(delivery, pass)) {
            pass->slot++;
            continue;
        }
        list_cells(delivery, pass, since, &cells);
        lists++;
    }
    if (cells.used > 0) {
        send_message(delivery, pass,
                     (struct cells_message){.kind = CELLS_BATCH,
                                            .since = since,
                                            .cells = buf_bytes(&cells)},
                     now_ms);
    }
    buf_deinit(&cells);
}

static void
ask_to_confirm(struct delivery *delivery, struct delivery_pass *pass,
               int64_t now_ms)
{
    for (uint32_t slot = 0; slot < store_slot_count(delivery->store); slot++) {
        if (term_of(delivery, slot) == pass->target.term)
            delivery->slots[slot] &= ~FRESH;
    }
    pass->is_confirming = true;
    send_message(delivery, pass, (struct cells_message){.kind = CELLS_CONFIRM},
                 now_ms);
}

/* Return false if the pass is over. */
static bool
advance_pass(struct delivery *delivery, struct delivery_pass *pass,
             struct stamp since, int64_t now_ms)
{
    const struct cells_links *links = &delivery->host->links;
    struct delivery_target target = target_of(delivery, pass->first_slot);
    size_t unsent = links->unsent(links->context, pass->target.node);

    /* A large batch may still be queued. Small messages always are. */
    if (unsent >= BATCH_BYTES && unsent != SIZE_MAX) pass->heard_ms = now_ms;
    if (target.term != pass->target.term ||
        target.has_all != pass->target.has_all)
        return false;
    if (pass->unanswered > 0 &&
        now_ms - pass->heard_ms > silent_ms(delivery) << pass->silences) {
        if (delivery->silences == pass->silences &&
            pass->silences < SILENCES_MAX)
            delivery->silences++;
        return false;
    }
    if (pass->slot < store_slot_count(delivery->store)) {
        if (pass->unanswered < BATCHES_MAX)
            send_batch(delivery, pass, since, now_ms);
    } else if (pass->unanswered == 0) {
        if (!target.can_confirm) return false;
        ask_to_confirm(delivery, pass, now_ms);
    }
    return true;
}

int64_t
delivery_advance(struct delivery *delivery, struct stamp since, int64_t now_ms)
{
    int64_t next_ms;

    if (delivery->unclean_count == 0) {
        delivery_deinit(delivery);
        delivery->copies = delivery->silences = 0;
        return INT64_MAX;
    }
    if (now_ms >= delivery->survey_ms) {
        delivery->survey_ms = now_ms + SURVEY_MS;
        survey(delivery, now_ms);
    }
    next_ms = delivery->survey_ms;
    for (struct delivery_pass **link = &delivery->passes; *link != NULL;) {
        struct delivery_pass *pass = *link;

        if (!advance_pass(delivery, pass, since, now_ms)) {
            end_pass(delivery, link);
            continue;
        }
        if (pass->unanswered == 0 ||
            (pass->slot < store_slot_count(delivery->store) &&
             pass->unanswered < BATCHES_MAX))
            next_ms = now_ms;
        delivery->busy_until_ms = now_ms + 2 * SURVEY_MS;
        link = &pass->next;
    }
    return next_ms;
}

static void
release(struct delivery *delivery, uint64_t term)
{
    const struct delivery_host *host = delivery->host;

    for (uint32_t slot = 0; slot < store_slot_count(delivery->store); slot++) {
        if (delivery->slots[slot] != term) continue;
        delivery->slots[slot] = 0;
        delivery->unclean_count--;
        host->release(host->links.context, slot);
    }
}

void
delivery_answer(struct delivery *delivery, const struct cells_message *answer,
                int64_t now_ms)
{
    struct delivery_pass **link = &delivery->passes, *pass;

    while (*link != NULL && (*link)->id + (*link)->answered != answer->id)
        link = &(*link)->next;
    pass = *link;
    if (pass == NULL || pass->unanswered == 0) return;
    if (answer->kind == CELLS_LACKING) delivery->survey_ms = now_ms + FULL_MS;
    if (answer->kind == CELLS_SEALED)
        delivery->host->sealed(delivery->host->links.context, &pass->target);
    if (answer->kind == CELLS_TAKEN) {
        pass->answered++;
        pass->unanswered--;
        /* An unfinished slot would start again, and could fail at the same
         * batch for ever. */
        if (pass->unanswered == 0 && pass->hash == 0 &&
            delivery->passes->next == NULL &&
            now_ms - pass->heard_ms < silent_ms(delivery))
            pass->silences = delivery->silences = 0;
        pass->heard_ms = now_ms;
        if (!pass->is_confirming) return;
        release(delivery, pass->target.term);
    }
    end_pass(delivery, link);
}
