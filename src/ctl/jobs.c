/*
 * The verb jobs: show, follow, throttle or cancel data transfers.
 */
#include "ctl/config.h"
#include "ctl/progress.h"

#include <unistd.h>

static int
report(const struct ctl *ctl, const struct progress *progress)
{
    bool is_ok = ctl->wait_ms >= 0 ? !progress_is_busy(progress)
                                   : progress->gather.missing == 0;
    struct buf out = {0};
    struct json json;

    if (ctl->is_json) {
        json_begin(&json, &out, "jobs");
        json_bool(&json, "ok", is_ok);
        json_text(&json, "change", value_text(progress->topology, "change"));
        json_int(&json, "slots_to_move",
                 value_int(progress->topology, "slots_to_move"));
        json_int(&json, "silent_nodes", progress->gather.missing);
        progress_json(progress, &json);
        json_finish(&json);
    } else {
        progress_write(progress, isatty(STDOUT_FILENO), &out);
    }
    ctl_print(&out);
    return is_ok ? CTL_OK : CTL_TIMED_OUT;
}

int
jobs_run(struct ctl *ctl)
{
    struct progress progress;
    int code;

    if (ctl->word_count == 1 && !strcmp(ctl->words[0], "cancel"))
        return change_run(ctl);
    if (ctl->word_count == 2 && !strcmp(ctl->words[0], "throttle") &&
        !ctl->is_dry_run) {
        const char *rate = !strcmp(ctl->words[1], "off") ? "0" : ctl->words[1];

        return config_change(ctl, 3,
                             (const char *[]){"set", "transfer-rate", rate});
    }
    if (ctl->word_count > 0) return ctl_usage(ctl);
    code = ctl->wait_ms >= 0 ? progress_follow(&progress, ctl)
                             : progress_read(&progress, ctl);
    if (code == CTL_OK) code = report(ctl, &progress);
    progress_deinit(&progress);
    return code;
}
