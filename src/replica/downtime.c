#include "replica/downtime.h"

#include "replica/keeper_state.h"
#include "replica/replica.h"

enum { PRESSED_MS = 120 * 1000 }; /* forget-after under memory pressure */

void
downtime_note(struct keeper *keeper, uint32_t number, int64_t now_ms)
{
    uint64_t bit = UINT64_C(1) << number % 64;

    if (!(replica_health(keeper->replica, number) & PEER_DOWN)) {
        keeper->down_ms[number] = 0;
        keeper->forgot[number / 64] &= ~bit;
    } else if (keeper->down_ms[number] == 0) {
        keeper->down_ms[number] = now_ms > 0 ? now_ms : 1;
    }
}

bool
downtime_is_exceeded(const struct keeper *keeper, uint32_t number,
                     int64_t now_ms)
{
    int64_t forget_ms =
        atomic_load_explicit(&keeper->replica->forget_ms, memory_order_relaxed);
    int64_t since_ms = keeper->down_ms[number];

    if (since_ms == 0) return false;
    if (atomic_load_explicit(&keeper->replica->has_pressure,
                             memory_order_relaxed) &&
        forget_ms > PRESSED_MS)
        forget_ms = PRESSED_MS;
    return now_ms - since_ms >= forget_ms;
}
