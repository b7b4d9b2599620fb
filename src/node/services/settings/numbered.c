#include "node/services/settings/numbered.h"

#include "node/services/settings/pairs.h"
#include "node/services/settings/state.h"
#include "storage/store/merge/provisional.h"
#include "storage/store/stamp_time.h"

#define LINE_NAME "numbered-stamps"

enum { FIRST_LEVEL = 10 };

static int64_t
time_in(struct bytes settings)
{
    return (int64_t)pairs_version_in(settings, BYTES_LIT(LINE_NAME));
}

static void
keep_line(struct ring *ring, int64_t from_ms)
{
    struct buf *own = &ring_settings(ring)->agreed_text;

    if (from_ms > time_in(buf_bytes(own)))
        buf_must_printf(own, LINE_NAME " %lld on\n", (long long)from_ms);
}

void
numbered_note_raise(struct ring *ring, uint32_t level, int64_t wall_ms)
{
    if (level < FIRST_LEVEL)
        keep_line(ring, stamp_time_ms(ring_shared(ring)->store, wall_ms) +
                            ring_setting(ring, SETTING_CLOCK_SKEW_MAX_MS));
}

void
numbered_keep(struct ring *ring, struct bytes settings)
{
    keep_line(ring, time_in(settings));
}

void
numbered_apply(struct ring *ring, uint32_t level)
{
    int64_t from_ms = time_in(buf_bytes(&ring_settings(ring)->agreed_text));

    cell_withhold_numbered(ring_shared(ring)->store,
                           level >= FIRST_LEVEL
                               ? stamp_next(STAMP_NEVER, from_ms, 0)
                               : STAMP_NEVER);
}
