#include "coord/windows/check.h"

#include "coord/windows/access.h"
#include "coord/windows/passage.h"

static void
check_key(const struct ledger *ledger, const struct ledger_lock *own)
{
    const struct ledger_note *piece = &own->record->note;

    ASSERT_RULE(8, ledger_holder(ledger, own->by_key.hash) == NULL);
    for (const struct ledger_lock *lock = NULL;
         (lock = ledger_next_hold(ledger, own->by_key.hash, lock));) {
        const struct ledger_record *other = lock->record;

        if (other == own->record || other->note.kind != LEDGER_PIECE) continue;
        ASSERT_RULE(7, passage_are_compatible(&other->note,
                                              ledger_set_at(piece, 0),
                                              piece->copies));
        ASSERT_RULE(11, !access_excludes(own->access, lock->access));
    }
}

void
window_check_run(const struct local_set *local,
                 const struct ledger_record *piece,
                 const struct window_head *run, int64_t wall_ms)
{
    ASSERT_RULE(5, ledger_find(&local->ledger, run->previous) == NULL);
    ASSERT_RULE(8, ledger_holder(&local->ledger, FLUSH_LOCK_HASH) == NULL);
    ASSERT_RULE(12, wall_ms >= ledger_piece_ms(&piece->note));
    for (size_t i = 0; i < piece->note.keys.size / LEDGER_KEY_BYTES; i++) {
        if (piece->locks[i].record != NULL)
            check_key(&local->ledger, &piece->locks[i]);
    }
}

void
window_check_denial(bool takes_order)
{
    ASSERT_RULE(6, !takes_order);
}
