#include "coord/txn/check.h"

#include "cluster/replication/host/state.h"
#include "cluster/replication/repair/changes.h"
#include "redis/resp/quorum_error.h"

void
txn_check_phase(const struct local_set *local, const struct branch_head *head)
{
    const struct ledger_record *record =
        ledger_find(&local->ledger, head->transaction);

    if (head->phase == PHASE_FINISH) {
        ASSERT_RULE(4, record != NULL && record->note.kind == LEDGER_PREPARE);
        return;
    }
    ASSERT_RULE(4, record == NULL);
    if (head->phase != PHASE_DECIDE) return;
    ASSERT_RULE(5, head->fence == local->sets->fence);
    ASSERT_RULE(5, head->fence > rset_own_tenure(local->log));
}

void
txn_check_asked(const struct local_set *local, const struct branch_head *head,
                enum branch_result result, uint64_t fence)
{
    const struct ledger_record *record =
        ledger_find(&local->ledger, head->transaction);

    if (result == BRANCH_OK)
        ASSERT_RULE(5, record != NULL && record->note.kind == LEDGER_OUTCOME);
    if (result == BRANCH_UNKNOWN)
        ASSERT_RULE(5, record == NULL && local->sets->fence > fence);
}

/* New records are at the end, and a batch adds only so many. */
static void
check_new_locks(const struct ledger *ledger)
{
    struct dlist *link = ledger->records.prev;

    for (uint32_t i = 0; i < CMD_BATCH_MAX && link != &ledger->records;
         i++, link = link->prev) {
        const struct ledger_record *record =
            CONTAINER_OF(link, struct ledger_record, in_ledger);
        struct wire_reader keys = wire_reader(record->note.keys);

        while (record->note.kind == LEDGER_PREPARE && !wire_is_done(&keys)) {
            (void)wire_take(&keys, LEDGER_KEY_BYTES - sizeof(uint64_t));
            ASSERT_RULE(2, ledger_holder(ledger, wire_u64(&keys)) == record);
        }
    }
}

/* A stray has its key's hash, but is in another slot. So both must match. */
static const struct ledger_record *
holder_of(const struct ledger *ledger, const struct store_key *key)
{
    const struct ledger_record *holder = ledger_holder(ledger, key->hash);
    struct wire_reader keys;

    if (holder == NULL) return NULL;
    keys = wire_reader(holder->note.keys);
    while (!wire_is_done(&keys)) {
        uint32_t slot = wire_u16(&keys);

        if (wire_u64(&keys) == key->hash && slot == key->slot) return holder;
    }
    return NULL;
}

/* FINISH has removed its prepare by now, and PREPARE has added one. */
void
txn_check_entry(const struct local_set *local, struct bytes changes,
                bool has_notes)
{
    const struct ledger *ledger = &local->ledger;
    struct wire_reader reader = wire_reader(changes);
    int64_t now_ms = local->sets->time.now_ms;
    struct change_item item;

    if (ledger->prepares == 0) return;
    if (has_notes) check_new_locks(ledger);
    (void)wire_u8(&reader); /* the entry's flags */
    while (!reader.is_bad && !wire_is_done(&reader) &&
           changes_read(&reader, local->sets->config.store, &item)) {
        const struct ledger_record *holder =
            item.is_of_key ? holder_of(ledger, &item.key) : NULL;

        ASSERT_RULE(3, holder == NULL ||
                           (has_notes && holder->since_ms == now_ms));
        if (item.kind == ITEM_RECORD && item.record.kind == RECORD_FLOOR)
            ASSERT_RULE(3, ledger->prepares == 1 &&
                               ledger_holder(ledger, FLUSH_LOCK_HASH) != NULL);
    }
}

void
txn_check_outcome(struct bytes reply, bool commits)
{
    ASSERT_RULE(6, commits == branch_result_is(reply, BRANCH_OK));
    ASSERT_RULE(6, !reply_is_error_of(reply, "UNCERTAIN "));
}

/* An error says only that ASK has not run. DECIDE may have. */
void
txn_check_recovered(struct bytes reply, bool commits)
{
    ASSERT_RULE(6,
                branch_result_is(reply, commits ? BRANCH_OK : BRANCH_UNKNOWN));
}

void
txn_check_settled(const struct parts *round, enum branch_phase phase)
{
    for (uint32_t i = 0; i < round->count; i++) {
        struct bytes reply = buf_bytes(&round->part[i].reply);

        ASSERT_RULE(7, branch_result_is(reply, BRANCH_UNKNOWN) ||
                           (phase == PHASE_FINISH &&
                            branch_result_is(reply, BRANCH_OK)));
    }
}
