/*
 * Report what an import or export has copied, and whether clients can switch.
 */
#include "ctl/migrate/import.h"

#include "ctl/migrate/directives.h"

#include <inttypes.h>

static void
write_json(const struct import *import, int code, struct buf *out)
{
    struct json json;

    json_begin(&json, out, import->ctl->verb->name);
    json_bool(&json, "ok", code == CTL_OK);
    if (import->failure.code != CTL_OK)
        json_text(&json, "error", import->failure.text);
    json_bool(&json, "dry_run", import->ctl->is_dry_run);
    tally_json(&import->loader.tally, &json);
    json_int(&json, "expired", (int64_t)import->loader.expired);
    key_report_json(&import->skipped, &json, "skipped");
    json_int(&json, "other_problems", (int64_t)import->loader.other_problems);
    carry_over_json(&import->settings, &json);
    json_int(&json, "evictions", import->evictions);
    json_int(&json, "elapsed_ms", meter_elapsed_ms(&import->meter));
    json_text(&json, "method",
              import->source == NULL ? "file"
              : import->uses_scan    ? "scan"
                                     : "psync");
    directives_json(buf_bytes(&import->directives), &json);
    if (import->ctl->is_following) {
        if (import->source != NULL)
            json_int(&json, "failovers", (int64_t)import->source->failovers);
        if (import->target != NULL)
            key_report_json(&import->extra, &json, "extra");
        json_int(&json, "passes", (int64_t)import->passes);
        json_int(&json, "repaired", (int64_t)import->repaired);
        json_int(&json, "offset", import->offset);
        json_int(&json, "commands", (int64_t)import->commands);
        json_int(&json, "recopied", (int64_t)import->recopied);
        json_int(&json, "resumptions", (int64_t)import->resumptions);
        json_int(&json, "snapshots", (int64_t)import->snapshots);
        json_bool(&json, "source_link_down", import->is_link_down);
    }
    json_finish(&json);
}

/* Return NULL if the copy is complete. Otherwise say what to do about it. */
static const char *
find_lack(const struct import *import)
{
    if (import->is_link_down)
        return "check the source's primary before clients switch";
    if (import->evictions > 0)
        return "keys were evicted; raise maxmemory and copy again before "
               "clients switch";
    if (import->are_evictions_unknown)
        return "look for evictions before clients switch";
    if (import->extra.total > 0)
        return "the target has keys that the ring lacks. If they are stale, "
               "delete them or export with --prune before clients switch";
    if (import->is_extra_unknown)
        return "look for stale keys in the target before clients switch";
    if (import->is_inexact ||
        import->skipped.total + import->loader.other_problems > 0)
        return "check what was skipped before clients switch";
    return NULL;
}

static const char *
advise(const struct import *import)
{
    if (find_lack(import) != NULL) return find_lack(import);
    if (import->is_unconfirmed)
        return "check that its Sentinels still name the source as the master "
               "before clients switch";
    if (import->target == NULL && !import->was_empty)
        return "the ring had keys before. Look for stale ones with 'kula-ctl "
               "compare' before clients switch";
    if (import->directives.used > 0)
        return "add the directives below that clients need before they switch";
    return "clients can switch now";
}

static void
write_text(const struct import *import, struct buf *out)
{
    const char *advice = advise(import);

    buf_must_printf(out, import->target != NULL    ? "Exported "
                         : import->ctl->is_dry_run ? "Would import "
                                                   : "Imported ");
    tally_write(&import->loader.tally, out);
    buf_must_printf(out, ".\n");
    if (import->loader.expired > 0)
        buf_must_printf(out, "Left out as expired: %" PRIu64 ".\n",
                        import->loader.expired);
    if (import->skipped.total + import->loader.other_problems > 0) {
        buf_must_printf(out, "Skipped: %" PRIu64 "; see the messages above.\n",
                        import->skipped.total + import->loader.other_problems);
    }
    if (import->ctl->is_following && import->uses_scan) {
        buf_must_printf(out,
                        "Copied %" PRIu64 " later changes. Compared all keys "
                        "and repaired %" PRIu64 ": %s.\n",
                        import->recopied, import->repaired, advice);
    } else if (import->ctl->is_following) {
        buf_must_printf(out,
                        "Applied %" PRIu64
                        " later commands. The ring has caught up with the "
                        "source at offset %" PRId64 ": %s.\n",
                        import->commands, import->offset, advice);
    }
    directives_write(buf_bytes(&import->directives), out);
}

int
import_report(const struct import *import)
{
    int code = import->failure.code;
    struct buf out = {0};

    if (code == CTL_OK && find_lack(import) != NULL) code = CTL_NEGATIVE;
    meter_clear();
    if (import->evictions > 0)
        meter_note("the %s evicted %" PRId64
                   " copies of keys meanwhile, so keys are missing; raise "
                   "maxmemory to keep all of them",
                   import->target != NULL ? "target" : "nodes",
                   import->evictions);
    if (import->failure.code != CTL_OK) meter_note("%s", import->failure.text);
    if (import->ctl->is_json) {
        write_json(import, code, &out);
    } else if (import->failure.code == CTL_OK) {
        write_text(import, &out);
    }
    ctl_print(&out);
    return code;
}
