/*
 * A ledger that has taken any notes is rebuilt by those that it writes, and
 * leaves no lock behind. The heads of its prepares are parsed too, and so
 * is the input as the step of a flush.
 */
#include "base/memory.h"
#include "coord/one_set/flush_step.h"
#include "storage/txn/branch_format.h"
#include "storage/txn/ledger.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { SLOTS = 64 };

static void
check_head(struct bytes head)
{
    struct buf out = {0};

    if (branch_phase_of(head) == PHASE_NONE) return;
    branch_write_in_phase(&out, head, PHASE_FINISH);
    branch_set_fence(out.data, out.used, UINT64_MAX);
    ASSERT(branch_phase_of(buf_bytes(&out)) == PHASE_FINISH);
    buf_deinit(&out);
}

int
LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    _Atomic uint32_t locks[SLOTS] = {0};
    struct ledger_totals totals = {.slot_count = SLOTS, .locks = locks};
    struct ledger first, second;
    struct buf notes = {0};
    struct flush_step step;
    bool is_whole;

    if (flush_step_read(bytes_of(data, size), &step))
        ASSERT(step.db < STORE_DBS && step.others.size < size);
    ledger_init(&first, &totals);
    ledger_init(&second, &totals);
    is_whole = ledger_take(&first, bytes_of(data, size), 0);
    ASSERT(is_whole || size > 0);
    ledger_write(&first, &notes);
    is_whole = ledger_take(&second, buf_bytes(&notes), 0);
    ASSERT(is_whole && first.by_id.count == second.by_id.count &&
           first.by_key.count == second.by_key.count);
    for (const struct ledger_record *record = NULL;
         (record = ledger_next(&second, record));)
        check_head(record->note.head);
    ledger_clear(&first);
    ledger_clear(&second);
    ASSERT(totals.records == 0 && totals.prepares == 0 && totals.holds == 0);
    for (uint32_t i = 0; i < SLOTS; i++)
        ASSERT(locks[i] == 0);
    mem_free(totals.filter);
    buf_deinit(&notes);
    return 0;
}
