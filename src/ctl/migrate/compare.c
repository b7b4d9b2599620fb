/*
 * The verb compare. It compares the value of each key that the source lists,
 * then looks for keys that only the ring has. A key that differs is checked
 * again a few times, because a write may have been on its way.
 */
#include "ctl/migrate/differ.h"
#include "ctl/migrate/meter.h"
#include "ctl/wait.h"

#include <inttypes.h>

enum {
    SUSPECTS_MAX = 100 * 1000, /* more are reported at once */
    RECHECKS = 5,
    PRINTED_KEYS_MAX = 20,
};

struct compare {
    struct failure failure;
    struct meter meter;
    struct pipeline ring;
    struct source source;
    struct differ differ;
    struct key_list suspects;
    bool is_final;
    uint64_t key_count, listed_count; /* of the ring; of the source */
    struct key_report different;
};

static void
note_difference(void *context, const struct difference *difference)
{
    struct compare *compare = context;

    if (compare->is_final || compare->suspects.count == SUSPECTS_MAX) {
        (void)key_report_add(&compare->different, "different", difference->key,
                             difference->reason);
    } else {
        key_list_add(&compare->suspects, difference->key);
    }
}

static bool
check_source_keys(void *context, const struct key_name *keys, uint32_t count)
{
    struct compare *compare = context;

    meter_show(&compare->meter, "comparing: %" PRIu64 " keys",
               compare->listed_count);
    compare->listed_count += count;
    return differ_values(&compare->differ, keys, count);
}

static bool
check_ring_keys(void *context, const struct key_name *keys, uint32_t count)
{
    struct compare *compare = context;

    meter_show(&compare->meter, "looking for extra keys: %" PRIu64,
               compare->key_count);
    compare->key_count += count;
    return differ_extra_keys(&compare->differ, keys, count);
}

/* Keys of other nodes of the source's cluster were not read. */
static bool
exclude_unread_keys(struct compare *compare)
{
    compare->key_count -= compare->differ.elsewhere;
    return compare->differ.elsewhere == 0 ||
           compare->key_count + compare->listed_count > 0 ||
           failure_set(&compare->failure, CTL_NEGATIVE,
                       "nothing was compared: the source has no keys, and "
                       "redirects all the ring's keys to other cluster nodes");
}

static bool
recheck(struct compare *compare)
{
    bool is_ok = true;
    uint32_t round;

    for (round = 1; round <= RECHECKS && compare->suspects.count > 0 && is_ok;
         round++) {
        struct key_list keys = compare->suspects;

        compare->suspects = (struct key_list){0};
        compare->is_final = round == RECHECKS;
        (void)wait_pause(INT64_MAX);
        is_ok = fetch_each(&keys, differ_values, &compare->differ);
        key_list_deinit(&keys);
    }
    return is_ok;
}

static int
report(const struct ctl *ctl, const struct compare *compare)
{
    uint64_t different = compare->different.total;
    struct buf out = {0};
    struct json json;

    if (ctl->is_json) {
        json_begin(&json, &out, "compare");
        json_bool(&json, "ok", different == 0);
        json_int(&json, "keys", (int64_t)compare->key_count);
        json_int(&json, "not_compared", (int64_t)compare->differ.elsewhere);
        key_report_json(&compare->different, &json, "different");
        json_finish(&json);
    } else if (different == 0) {
        buf_must_printf(&out,
                        "EQUAL: %" PRIu64
                        " keys have the same values and expiry times.\n",
                        compare->key_count);
    } else {
        buf_must_printf(
            &out, "DIFFERENT: %" PRIu64 " keys; the ring has %" PRIu64 ".\n",
            different, compare->key_count);
    }
    if (!ctl->is_json && compare->differ.elsewhere > 0) {
        buf_must_printf(&out,
                        "Not compared: %" PRIu64
                        " keys of other nodes of the source's cluster.\n",
                        compare->differ.elsewhere);
    }
    ctl_print(&out);
    return different == 0 ? CTL_OK : CTL_NEGATIVE;
}

int
compare_run(struct ctl *ctl)
{
    struct compare compare = {
        .differ = {.ring = &compare.ring,
                   .source = &compare.source,
                   .report = note_difference,
                   .context = &compare},
        .different = {.printed_max = PRINTED_KEYS_MAX},
    };
    bool is_ok;
    int code;

    if (ctl->word_count < 1 || ctl->word_count > 2) return ctl_usage(ctl);
    meter_init(&compare.meter);
    is_ok = source_open(&compare.source, ctl, &compare.failure) &&
            pipeline_open_ring(&compare.ring, ctl, &compare.failure) &&
            fetch_check_databases(ctl, &compare.failure) &&
            source_pin(&compare.source) &&
            source_scan(&compare.source, check_source_keys, &compare) &&
            fetch_scan(&compare.ring, check_ring_keys, &compare) &&
            exclude_unread_keys(&compare) && recheck(&compare);
    meter_clear();
    if (compare.different.total > PRINTED_KEYS_MAX)
        meter_note("and %" PRIu64 " more; --json lists up to %d keys",
                   compare.different.total - PRINTED_KEYS_MAX, KEY_REPORT_MAX);
    code =
        is_ok ? report(ctl, &compare)
              : ctl_fail(ctl, compare.failure.code, "%s", compare.failure.text);
    source_close(&compare.source);
    pipeline_close(&compare.ring);
    key_list_deinit(&compare.suspects);
    key_report_deinit(&compare.different);
    return code;
}
