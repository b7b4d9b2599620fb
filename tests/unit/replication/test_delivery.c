/* When a delivery sends again, and when it releases a slot. Each slot has a
 * target of its own. */
#include "cluster/replication/hints/delivery.h"
#include "storage/store/merge/provisional.h"
#include "support/case.h"
#include "unit/store/ring.h"

enum { SLOTS = 64, FIRST_WAIT_MS = 3000, SLACK_MS = 100 };

static struct delivery delivery;
static struct cells_message last;
static uint32_t sent, released;
static uint64_t last_id;
static int64_t now_ms;

static struct delivery_target
target(void *context, uint32_t slot)
{
    (void)context;
    return (struct delivery_target){
        .set = 1, .term = slot + 2, .node = 2, .can_confirm = true};
}

static void
release(void *context, uint32_t slot)
{
    (void)context;
    (void)slot;
    released++;
}

static uint64_t
new_id(void *context)
{
    (void)context;
    return last_id += 1 << 24;
}

static void
send_cells(void *context, uint16_t node, const struct cells_message *message)
{
    (void)context;
    (void)node;
    last = *message;
    sent++;
}

static size_t
unsent(void *context, uint16_t node)
{
    (void)context;
    (void)node;
    return 0;
}

static void
begin(void)
{
    static const struct delivery_host host = {
        .target = target,
        .release = release,
        .new_id = new_id,
        .links = {.send = send_cells, .unsent = unsent}};

    released = 0;
    delivery = (struct delivery){.host = &host, .store = ring_store(SLOTS, 1)};
}

static void
end(void)
{
    delivery_deinit(&delivery);
    store_free(delivery.store);
}

/* Return the number of messages that were sent in that time. */
static uint32_t
run_for(int64_t ms)
{
    sent = 0;
    for (int64_t until_ms = now_ms + ms; now_ms < until_ms; now_ms++)
        (void)delivery_advance(&delivery, SINCE_EVER, now_ms);
    return sent;
}

CASE(delivery, passes_that_fall_silent_together_start_again_together)
{
    begin();
    for (uint32_t slot = 0; slot < 3; slot++)
        delivery_note(&delivery, slot, 0);
    cr_assert(eq(u32, run_for(SLACK_MS), 3));
    cr_assert(eq(u32, run_for(FIRST_WAIT_MS), 3));
    cr_assert(eq(u32, run_for(FIRST_WAIT_MS), 0));
    cr_assert(eq(u32, run_for(FIRST_WAIT_MS), 3));
    end();
}

/* The slot starts again from its first batch, so the second would never get the
 * time that it needs. */
CASE(delivery, a_prompt_answer_within_a_slot_keeps_the_longer_wait)
{
    static char value[200 * 1024];

    begin();
    memset(value, 'v', sizeof(value) - 1);
    put_text(delivery.store, "{k}1", value, WALL);
    put_text(delivery.store, "{k}2", value, WALL);
    delivery_note(&delivery, make_key(delivery.store, 0, "k").slot, 0);
    cr_assert(eq(u32, run_for(FIRST_WAIT_MS + SLACK_MS), 4));
    delivery_answer(
        &delivery,
        &(struct cells_message){.kind = CELLS_TAKEN, .id = last.id - 1},
        now_ms);
    cr_assert(eq(u32, run_for(FIRST_WAIT_MS + SLACK_MS), 0));
    cr_assert(eq(u32, run_for(FIRST_WAIT_MS), 2));
    end();
}

CASE(delivery, a_prompt_answer_shortens_the_wait_of_its_own_pass)
{
    begin();
    put_text(delivery.store, "k", "v", WALL);
    delivery_note(&delivery, make_key(delivery.store, 0, "k").slot, 0);
    cr_assert(eq(u32, run_for(FIRST_WAIT_MS + SLACK_MS), 2));
    cr_assert(last.kind == CELLS_BATCH);
    delivery_answer(&delivery,
                    &(struct cells_message){.kind = CELLS_TAKEN, .id = last.id},
                    now_ms);
    cr_assert(eq(u32, run_for(SLACK_MS), 1));
    cr_assert(last.kind == CELLS_CONFIRM);
    cr_assert(eq(u32, run_for(FIRST_WAIT_MS), 1));
    end();
}

/* The primary has the later write too, but has not said that it committed. */
CASE(delivery, a_confirmation_does_not_cover_a_later_write)
{
    struct cells_message answer = {.kind = CELLS_TAKEN};
    uint64_t term = target(NULL, 0).term;

    begin();
    delivery_note(&delivery, 0, term);
    cr_assert(run_for(SLACK_MS) == 1 && last.kind == CELLS_CONFIRM);
    delivery_note(&delivery, 0, term);
    answer.id = last.id;
    delivery_answer(&delivery, &answer, now_ms);
    cr_assert(released == 0 && !delivery_is_clean(&delivery, 0));

    cr_assert(run_for(SLACK_MS) == 1 && last.kind == CELLS_CONFIRM);
    answer.id = last.id;
    delivery_answer(&delivery, &answer, now_ms);
    cr_assert(released == 1 && delivery_is_clean(&delivery, 0));
    end();
}
