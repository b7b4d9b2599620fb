#include "repair/scrub.h"

enum {
    SCRUB_MS = 100,                /* between steps */
    SCRUB_PIECES = 512,            /* steps per pass, so at least 50 s */
    SCRUB_BYTES = 2 * 1024 * 1024, /* read by one step */
};

void
scrub_tick(struct keeper *keeper)
{
    struct replica *replica = keeper->replica;
    uint32_t left = replica->slot_count / SCRUB_PIECES + 1;
    uint64_t bytes = 0;

    if (keeper->now_ms < keeper->repair->scrub_ms) return;
    keeper->repair->scrub_ms = keeper->now_ms + SCRUB_MS;
    if (atomic_load(&replica->is_alone)) return;
    for (; left > 0 && bytes < SCRUB_BYTES; left--) {
        uint32_t slot = keeper->repair->scrub_slot++ % replica->slot_count;
        bool is_damaged;

        store_lock(replica->store, slot);
        is_damaged = store_scrub_slot(replica->store, slot, &bytes);
        if (is_damaged) { /* what was dropped is missing, not deleted */
            replica_lose(replica, slot, STAMP_NEVER);
            replica_unsettle(replica, slot);
        }
        store_unlock(replica->store, slot);
        if (is_damaged)
            keeper_log(keeper,
                       "replica: slot %u had corrupt values; repairing from "
                       "other owners",
                       slot);
    }
}
