/*
 * HOTKEYS of Redis 8.6: rank keys by execution time and traffic, from START to
 * STOP. usage.c does the counting.
 */
#include "base/memory.h"
#include "redis/command/data/arguments.h"
#include "redis/command/server/admin.h"
#include "redis/command/server/cluster/cluster.h"
#include "redis/command/server/ring/view.h"

enum { KEYS_DEFAULT = 10, KEYS_MAX = 64, DURATION_MAX_S = 1000000 };

/* ---- START ---- */

/* These parse the option at *at, and move *at to its last word. */

static bool
parse_metrics(struct cmd_call *call, uint32_t *at, struct usage_run *run)
{
    int64_t count;

    if (call->arg_count < 4 || !cmd_arg_is(call, *at, "metrics"))
        return arguments_fail(call, "ERR METRICS parameter is required");
    if (!arguments_int_between(call, ++*at, 1, 2,
                               "ERR METRICS count must be > 0 and <= 2",
                               &count))
        return false;
    if (*at + count >= call->arg_count)
        return arguments_fail(call, "ERR METRICS count does not match number "
                                    "of metric types provided");
    for (; count > 0; count--) {
        bool is_cpu = cmd_arg_is(call, ++*at, "cpu");
        struct usage_tally *tally = is_cpu ? &run->cpu : &run->net;

        if (!is_cpu && !cmd_arg_is(call, *at, "net")) continue;
        if (tally->is_wanted) {
            reply_errorf(call->reply, "ERR METRICS %s defined more than once!",
                         is_cpu ? "CPU" : "NET");
            return false;
        }
        tally->is_wanted = true;
    }
    return run->cpu.is_wanted || run->net.is_wanted ||
           arguments_fail(
               call, "ERR METRICS no valid metrics passed. Supported: CPU|NET");
}

static bool
parse_slots(struct cmd_call *call, uint32_t *at, struct usage_run *run)
{
    int64_t count, slot;

    if (!cluster_is_client(call))
        return arguments_fail(
            call, "ERR SLOTS parameter cannot be used in non-cluster mode");
    if (run->has_slots)
        return arguments_fail(call, "ERR SLOTS parameter already specified");
    if (!arguments_int_between(call, ++*at, 1, SLOT_COUNT,
                               "ERR SLOTS count must be between 1 and 16384",
                               &count))
        return false;
    if (*at + count >= call->arg_count)
        return arguments_fail(call, "ERR not enough slot numbers provided");
    run->has_slots = true;
    for (; count > 0; count--) {
        if (!arguments_int_between(call, ++*at, 0, SLOT_COUNT - 1,
                                   "ERR Invalid or out of range slot", &slot))
            return false;
        if (usage_run_has_slot(run, (uint32_t)slot))
            return arguments_fail(call, "ERR duplicate slot number");
        run->slots[slot / 64] |= UINT64_C(1) << slot % 64;
    }
    return true;
}

static bool
parse_option(struct cmd_call *call, uint32_t *at, struct usage_run *run)
{
    if (*at + 1 == call->arg_count) return arguments_syntax_error(call);
    if (cmd_arg_is(call, *at, "count"))
        return arguments_int_between(call, ++*at, 1, KEYS_MAX,
                                     "ERR COUNT must be between 1 and 64",
                                     &run->key_count);
    if (cmd_arg_is(call, *at, "duration"))
        return arguments_int_between(
            call, ++*at, 1, DURATION_MAX_S,
            "ERR DURATION must be between 1 and 1000000", &run->duration_s);
    if (cmd_arg_is(call, *at, "sample"))
        return arguments_int_between(call, ++*at, 1, INT32_MAX,
                                     "ERR SAMPLE ratio must be positive",
                                     &run->sample_ratio);
    return cmd_arg_is(call, *at, "slots") ? parse_slots(call, at, run)
                                          : arguments_syntax_error(call);
}

/* Replace the results with a new run or with NULL, and reply. It owns `run`. */
static void
replace_run(struct cmd_call *call, struct usage_run *run, const char *if_busy)
{
    struct usage *usage = &call->env->shared->usage;
    struct usage_run *unused = run;

    lock_take(&usage->lock);
    if (atomic_load(&usage->is_running)) {
        reply_error(call->reply, if_busy);
    } else {
        unused = usage->run;
        usage->run = run;
        atomic_store(&usage->is_running, run != NULL);
        reply_ok(call->reply);
    }
    lock_drop(&usage->lock);
    mem_free(unused);
}

static void
run_start(struct cmd_call *call)
{
    struct usage_run *run = mem_must_zero(sizeof(*run));
    uint32_t at = 2;
    bool is_ok;

    run->key_count = KEYS_DEFAULT;
    run->sample_ratio = 1;
    run->start_wall_ms = call->wall_ms;
    run->start = usage_times(call->env);
    is_ok = parse_metrics(call, &at, run);
    while (is_ok && ++at < call->arg_count)
        is_ok = parse_option(call, &at, run);
    if (is_ok) {
        replace_run(call, run,
                    "ERR hotkey tracking session already in progress");
    } else {
        mem_free(run);
    }
}

/* ---- STOP, RESET ---- */

static void
run_stop(struct cmd_call *call)
{
    struct usage *usage = &call->env->shared->usage;

    lock_take(&usage->lock);
    if (usage_stop(call->env)) {
        reply_ok(call->reply);
    } else {
        reply_null(call->reply);
    }
    lock_drop(&usage->lock);
}

static void
run_reset(struct cmd_call *call)
{
    replace_run(call, NULL,
                "ERR hotkey tracking session in progress, stop tracking first");
}

/* ---- GET ---- */

/* A range of one slot has one number. */
static void
reply_slots(struct reply *reply, const struct usage_run *run)
{
    size_t place = reply_defer(reply);
    uint32_t first, end;
    int64_t count = 0;

    for (first = 0; first < SLOT_COUNT; first = end + 1) {
        for (end = first; end < SLOT_COUNT && usage_run_has_slot(run, end);)
            end++;
        if (end == first) continue;
        reply_array(reply, 1 + (end - first > 1));
        reply_int(reply, first);
        if (end - first > 1) reply_int(reply, end - 1);
        count++;
    }
    reply_set_array(reply, place, count);
}

/* Return the number of pairs, as the next two functions do. */
static int64_t
reply_totals(struct reply *reply, const struct usage_run *run,
             const struct usage_times *end)
{
    const struct usage_tally *cpu = &run->cpu, *net = &run->net;
    bool samples_slots = run->has_slots && run->sample_ratio > 1;
    int64_t duration_ms = end->now_ms - run->start.now_ms, count = 0;
    const struct {
        const char *name;
        bool is_shown;
        uint64_t value;
    } totals[] = {
        {"sampled-commands-selected-slots-us", samples_slots,
         cpu->sampled / 1000},
        {"all-commands-selected-slots-us", run->has_slots,
         cpu->selected / 1000},
        {"all-commands-all-slots-us", true, cpu->all / 1000},
        {"net-bytes-sampled-commands-selected-slots", samples_slots,
         net->sampled},
        {"net-bytes-all-commands-selected-slots", run->has_slots,
         net->selected},
        {"net-bytes-all-commands-all-slots", true, net->all},
        {"collection-start-time-unix-ms", true, (uint64_t)run->start_wall_ms},
        {"collection-duration-ms", true,
         duration_ms > 0 ? (uint64_t)duration_ms : 0},
        {"total-cpu-time-user-ms", cpu->is_wanted,
         (end->user_us - run->start.user_us) / 1000},
        {"total-cpu-time-sys-ms", cpu->is_wanted,
         (end->system_us - run->start.system_us) / 1000},
        {"total-net-bytes", net->is_wanted, net->sampled},
    };
    size_t i;

    for (i = 0; i < ARRAY_LEN(totals); i++) {
        if (!totals[i].is_shown) continue;
        admin_pair_int(reply, totals[i].name, (int64_t)totals[i].value);
        count++;
    }
    return count;
}

/* It sorts the tally. */
static int64_t
reply_ranking(struct reply *reply, const char *name, struct usage_tally *tally,
              int64_t most, double unit)
{
    struct hot_key *keys = tally->keys.keys;
    int64_t count = 0, i;

    if (!tally->is_wanted) return 0;
    hot_keys_sort(keys, HOT_KEYS);
    while (count < most && keys[count].reads + keys[count].writes > 0)
        count++;
    reply_bulk_str(reply, name);
    reply_array(reply, 2 * count);
    for (i = 0; i < count; i++) {
        reply_bulk(reply, hot_key_name(&keys[i]));
        reply_int(reply, (int64_t)((keys[i].reads + keys[i].writes) / unit));
    }
    return 1;
}

static int64_t
reply_run(struct reply *reply, struct usage_run *run, bool is_running)
{
    int64_t count = 3;

    admin_pair_int(reply, "tracking-active", is_running);
    admin_pair_int(reply, "sample-ratio", run->sample_ratio);
    reply_bulk_str(reply, "selected-slots");
    reply_slots(reply, run);
    count += reply_totals(reply, run, &run->end);
    count +=
        reply_ranking(reply, "by-cpu-time-us", &run->cpu, run->key_count, 1000);
    return count +
           reply_ranking(reply, "by-net-bytes", &run->net, run->key_count, 1);
}

static void
run_get(struct cmd_call *call)
{
    struct usage *usage = &call->env->shared->usage;
    struct usage_run *copy = mem_must(sizeof(*copy));
    bool has_run, is_running;

    lock_take(&usage->lock);
    has_run = usage->run != NULL;
    is_running = atomic_load(&usage->is_running);
    if (has_run) *copy = *usage->run;
    lock_drop(&usage->lock);
    if (has_run) {
        size_t place;

        if (is_running) copy->end = usage_times(call->env);
        reply_array(call->reply, 1 + view_is_part(call));
        if (view_is_part(call)) {
            reply_int(call->reply, copy->key_count);
            copy->key_count = HOT_KEYS;
        }
        place = reply_defer(call->reply);
        reply_set_map(call->reply, place,
                      reply_run(call->reply, copy, is_running));
    } else {
        reply_null(call->reply);
    }
    mem_free(copy);
}

/* clang-format off */
const struct cmd_spec cmd_hotkeys_table[] = {
    {.name = "hotkeys", .group = "server",
     .args_min = 2, .args_max = CMD_ARGS_ANY,
     .flags = CMD_SUBCOMMANDS,
     .run = admin_container, .acl = "slow",
     .since = "8.6.0", .complexity = "Depends on subcommand.",
     .summary = "Ranks keys by execution time and traffic."},
    {.name = "hotkeys|start", .group = "server",
     .args_min = 2, .args_max = CMD_ARGS_ANY,
     .flags = CMD_ADMIN | CMD_NOSCRIPT,
     .run = run_start, .view = CMD_VIEW_CHANGE, .acl = "admin slow dangerous",
     .tips = "request_policy:special",
     .since = "8.6.0", .complexity = "O(1)",
     .summary = "Starts measuring the clients' commands.",
     .syntax = "METRICS count [CPU] [NET] [COUNT k] [DURATION seconds] "
               "[SAMPLE ratio] [SLOTS count slot [slot ...]]"},
    {.name = "hotkeys|stop", .group = "server",
     .args_min = 2, .args_max = 2,
     .flags = CMD_ADMIN | CMD_NOSCRIPT,
     .run = run_stop, .view = CMD_VIEW_CHANGE, .acl = "admin slow dangerous",
     .tips = "request_policy:special",
     .since = "8.6.0", .complexity = "O(1)",
     .summary = "Stops measuring, and keeps the results."},
    {.name = "hotkeys|get", .group = "server",
     .args_min = 2, .args_max = 2,
     .flags = CMD_ADMIN | CMD_NOSCRIPT,
     .run = run_get, .view = CMD_VIEW_HOT_KEYS, .acl = "admin slow dangerous",
     .tips = "nondeterministic_output,request_policy:special,"
             "response_policy:special",
     .since = "8.6.0", .complexity = "O(1)",
     .summary = "Returns the totals and the top keys so far."},
    {.name = "hotkeys|reset", .group = "server",
     .args_min = 2, .args_max = 2,
     .flags = CMD_ADMIN | CMD_NOSCRIPT,
     .run = run_reset, .view = CMD_VIEW_CHANGE, .acl = "admin slow dangerous",
     .tips = "request_policy:special",
     .since = "8.6.0", .complexity = "O(1)",
     .summary = "Drops the results."},
    {.name = "hotkeys|help", .group = "server",
     .args_min = 2, .args_max = 2,
     .flags = CMD_LOADING | CMD_STALE,
     .run = admin_help, .acl = "slow",
     .since = "8.6.0", .complexity = "O(1)",
     .summary = "Lists the subcommands."},
    {.name = NULL},
};
/* clang-format on */
