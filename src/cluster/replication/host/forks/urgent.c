#include "cluster/replication/host/forks/urgent.h"

#include "cluster/replication/host/forks/locked_cells.h"
#include "cluster/replication/host/forks/targets.h"
#include "cluster/replication/host/guard.h"

/* A question that is dropped for either reason is asked again. */
enum { QUESTION_MS = 3000, QUESTIONS_MAX = 4 * SLOT_COUNT };

/* Links are still being replaced when a quorum returns, and lose messages. */
enum { SILENT_MS = 200 };

/* A hindered delivery tries again, and fails, within this time. */
enum { WATCHED_MS = 1200 };

/* What the deliveries have met since a question arrived. */
enum progress { NO_PROGRESS, SOME_PROGRESS, NOTHING_TO_REPORT };

struct question {
    uint64_t id;
    int64_t until_ms;
    uint32_t slot;
    uint16_t node;
    uint8_t progress;
};

static void
hurry(struct delivery *urgent, const struct delivery *ordinary, uint32_t slot)
{
    if (delivery_is_clean(ordinary, slot) || !delivery_is_clean(urgent, slot))
        return;
    urgent->store = ordinary->store;
    urgent->survey_ms = 0;
    delivery_note(urgent, slot, 0);
}

/* A fork may have moved its cells to the hints meanwhile. */
static void
keys_committed(void *context, uint32_t slot)
{
    struct sloppy *sloppy = &((struct sets *)context)->sloppy;

    hurry(&sloppy->urgent.hints, &sloppy->hints, slot);
}

static void
hints_committed(void *context, uint32_t slot)
{
    (void)context, (void)slot;
}

void
urgent_init(struct sets *sets)
{
    struct urgent *urgent = &sets->sloppy.urgent;

    urgent->keys_host = sets->sloppy.keys_host;
    urgent->keys_host.target = targets_of_urgent_keys;
    urgent->keys_host.release = keys_committed;
    urgent->hints_host = sets->sloppy.hints_host;
    urgent->hints_host.release = hints_committed;
    urgent->keys_host.silent_ms = urgent->hints_host.silent_ms = SILENT_MS;
    sets->sloppy.keys.twin = &urgent->keys;
    sets->sloppy.hints.twin = &urgent->hints;
    urgent->keys.host = &urgent->keys_host;
    urgent->hints.host = &urgent->hints_host;
}

void
urgent_deinit(struct sets *sets)
{
    struct urgent *urgent = &sets->sloppy.urgent;

    delivery_deinit(&urgent->keys);
    delivery_deinit(&urgent->hints);
    buf_deinit(&urgent->questions);
}

void
urgent_ask(struct sets *sets, uint16_t node,
           const struct cells_message *message)
{
    struct sloppy *sloppy = &sets->sloppy;
    const struct question question = {
        message->id, sets->time.now_ms + QUESTION_MS, (uint32_t)message->set,
        node, NO_PROGRESS};

    ASSERT(message->set < store_slot_count(sets->config.store));
    if (sloppy->urgent.questions.used >= QUESTIONS_MAX * sizeof(question))
        return;
    buf_must_add(&sloppy->urgent.questions, &question, sizeof(question));
    hurry(&sloppy->urgent.keys, &sloppy->keys, question.slot);
    hurry(&sloppy->urgent.hints, &sloppy->hints, question.slot);
    guard_note_due(sets);
}

static void
note_progress(struct urgent *urgent, const struct cells_message *answer)
{
    struct question *all = (void *)urgent->questions.data;
    uint8_t progress = answer->kind == CELLS_TAKEN && answer->cells.size == 0
                           ? SOME_PROGRESS
                           : NOTHING_TO_REPORT;

    for (size_t i = 0; i < urgent->questions.used / sizeof(*all); i++) {
        if (all[i].progress < progress) all[i].progress = progress;
    }
}

/* Cells that come back are for locked keys, and are among the hints now. */
void
urgent_answer(struct sets *sets, const struct cells_message *answer)
{
    struct urgent *urgent = &sets->sloppy.urgent;

    if (answer->cells.size > 0)
        urgent->hints.survey_ms = sets->time.now_ms + LOCKED_CELLS_RETRY_MS;
    note_progress(urgent, answer);
    delivery_answer(&urgent->keys, answer, sets->time.now_ms);
    delivery_answer(&urgent->hints, answer, sets->time.now_ms);
}

/* Return true if the slot's writes have committed, or are at *acting. */
static bool
is_delivered(const struct sets *sets, uint32_t slot, uint32_t *acting)
{
    const struct urgent *urgent = &sets->sloppy.urgent;
    const struct set_view *view = sets_slot_view(sets, slot);

    *acting = RING_NOBODY;
    if (delivery_is_clean(&urgent->keys, slot) &&
        delivery_is_clean(&urgent->hints, slot))
        return true;
    *acting = set_view_acting(view);
    return *acting != RING_NOBODY && *acting != sets->self &&
           delivery_has_arrived(&urgent->keys, slot, view->acting_term) &&
           delivery_has_arrived(&urgent->hints, slot, view->acting_term);
}

/* Return true if the slot's delivery only takes long. With a W above the commit
 * quorum, it may also be waiting for an owner that is down. */
static bool
is_merely_slow(struct sets *sets, const struct question *question)
{
    const struct set_view *view = sets_slot_view(sets, question->slot);
    const struct sloppy *sloppy = &sets->sloppy;

    return question->progress == SOME_PROGRESS &&
           sets->time.now_ms >= question->until_ms - QUESTION_MS + WATCHED_MS &&
           set_view_has_quorum(view) &&
           sloppy->hints_host.target(sets, question->slot).can_confirm &&
           sloppy->keys_host.links.unsent(sets, view->primary) != SIZE_MAX &&
           max_u64(sloppy->keys.copies, sloppy->hints.copies) <=
               ring_sets_of_slot(sets->present.table, question->slot)->quorum;
}

static void
send_answer(struct sets *sets, const struct question *question, uint32_t at)
{
    bool has_primary =
        sets_slot_view(sets, question->slot)->published & SLOT_IS_ORDERED;

    sets->sloppy.keys_host.links.send(
        sets, question->node,
        &(struct cells_message){.kind = CELLS_HURRIED,
                                .copies = has_primary,
                                .id = question->id,
                                .set = question->slot,
                                .term = at});
}

static void
answer_questions(struct sets *sets)
{
    struct buf *questions = &sets->sloppy.urgent.questions;
    struct question *all = (void *)questions->data;
    uint16_t told = RING_NOBODY;
    size_t kept = 0;

    for (size_t i = 0; i < questions->used / sizeof(*all); i++) {
        uint32_t acting;

        if (is_delivered(sets, all[i].slot, &acting)) {
            send_answer(sets, &all[i], acting);
            continue;
        }
        if (is_merely_slow(sets, &all[i])) {
            if (all[i].node != told) send_answer(sets, &all[i], sets->self);
            told = all[i].node;
            all[i].progress = NOTHING_TO_REPORT;
        }
        if (sets->time.now_ms < all[i].until_ms) all[kept++] = all[i];
    }
    questions->used = kept * sizeof(*all);
    if (kept == 0) buf_deinit(questions);
}

int64_t
urgent_turn(struct sets *sets)
{
    struct sloppy *sloppy = &sets->sloppy;
    int64_t keys_ms, hints_ms;

    if (urgent_is_idle(sets)) return INT64_MAX;
    keys_ms = delivery_advance(&sloppy->urgent.keys, sloppy->since,
                               sets->time.now_ms);
    hints_ms = delivery_advance(&sloppy->urgent.hints, sloppy->since,
                                sets->time.now_ms);
    answer_questions(sets);
    return keys_ms < hints_ms ? keys_ms : hints_ms;
}
