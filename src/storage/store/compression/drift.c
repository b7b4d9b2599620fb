#include "storage/store/compression/drift.h"

/* The scales make TOLERANCE about three standard errors on mixed values. */
enum { TOLERANCE = 12, RATIO_SCALE = 256, DOUBLING_SCALE = 24, LOOKS = 8 };

static uint32_t
mean_byte(struct bytes value)
{
    uint32_t sum = 0;

    for (size_t i = 0; i < LOOKS; i++)
        sum += (uint8_t)value.data[value.size * i / LOOKS];
    return sum / LOOKS;
}

static bool
end_window(struct drift *drift)
{
    bool is_unusual = false;

    for (uint32_t i = 0; i < DRIFT_TRAITS; i++) {
        uint32_t mean = drift->traits[i].sum / DRIFT_WINDOW;

        drift->traits[i].sum = 0;
        if (!drift->has_range) {
            drift->traits[i].low = drift->traits[i].high = mean;
        } else if (mean + TOLERANCE < drift->traits[i].low) {
            drift->traits[i].low = mean;
            is_unusual = true;
        } else if (mean > drift->traits[i].high + TOLERANCE) {
            drift->traits[i].high = mean;
            is_unusual = true;
        }
    }
    drift->count = 0;
    drift->has_range = true;
    return is_unusual;
}

bool
drift_note(struct drift *drift, struct bytes value, size_t stored)
{
    ASSERT(value.size > 0);
    drift->traits[DRIFT_RATIO].sum +=
        (uint32_t)(RATIO_SCALE * stored / value.size);
    drift->traits[DRIFT_SIZE].sum +=
        DOUBLING_SCALE * (uint32_t)(63 - __builtin_clzll(value.size));
    drift->traits[DRIFT_BYTE].sum += mean_byte(value);
    return ++drift->count == DRIFT_WINDOW && end_window(drift);
}
