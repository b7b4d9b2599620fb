/*
 * The verb import: its checks and their order. import_file.c reads a file, and
 * follow.c or scan_import.c copies a running server.
 */
#include "ctl/migrate/import.h"

#include "base/hash.h"
#include "ctl/migrate/directives.h"
#include "ctl/migrate/import_file.h"
#include "ctl/wait.h"

#include <unistd.h>

/* ---- the ring ---- */

static bool
add_size(void *context, const struct pipeline_step *step, redisReply **reply)
{
    struct import *import = context;

    (void)step;
    if (value_number(*reply) > 0) import->was_empty = false;
    return pipeline_expect(&import->ring, *reply, REDIS_REPLY_INTEGER);
}

bool
import_open_ring(struct import *import)
{
    uint32_t db;

    if (!pipeline_open_ring(&import->ring,
                            import->target != NULL ? &import->target->ctl
                                                   : import->ctl,
                            &import->failure))
        return false;
    import->loader.ring = &import->ring;
    import->loader.target = import->target;
    import->was_empty = true;
    for (db = 0; db < import->ring.db_count; db++)
        pipeline_add(&import->ring, db, 0, PIPELINE_WORDS(BYTES_LIT("DBSIZE")));
    return pipeline_run(&import->ring, RETRY_REST, add_size, import);
}

/* Return the exit code, after reporting it unless the failure is set. */
static int
open_ring(struct import *import)
{
    if (import->ctl->is_dry_run) return CTL_OK;
    if (!import_open_ring(import) || import->was_empty)
        return import->failure.code;
    meter_note("the %s is not empty: %sed keys replace those with the "
               "same names, and other keys %s",
               import->ring.name, import->ctl->verb->name,
               import->ctl->prunes ? "are deleted" : "stay");
    return ctl_confirm(import->ctl, import->target != NULL ? "Export anyway?"
                                                           : "Import anyway?");
}

/* Pass each node's INFO to `take`, which returns false if it is of no use. */
static void
read_infos(const struct ctl *server, bool is_kula, const char *section,
           bool (*take)(void *context, const redisReply *info), void *context)
{
    const char *words[] = {"INFO", section};
    struct gather gather = {0};
    bool has_any = false;

    if (is_kula) (void)gather_run(&gather, server, 2, words);
    for (uint32_t i = 0; i < gather.count; i++)
        has_any |= take(context, gather.nodes[i].answer);
    if (!has_any) {
        redisReply *info = peer_try(server, 2, words);

        (void)take(context, info);
        freeReplyObject(info);
    }
    gather_deinit(&gather);
}

struct field_sum {
    const char *field;
    int64_t total;
};

static bool
add_field(void *context, const redisReply *info)
{
    struct field_sum *sum = context;

    if (value_info(info, sum->field).size == 0) return false;
    if (sum->total < 0) sum->total = 0;
    sum->total += value_info_int(info, sum->field);
    return true;
}

/* Return the nodes' total, or -1 if none tells. */
static int64_t
sum_info(const struct ctl *server, bool is_kula, const char *section,
         const char *field)
{
    struct field_sum sum = {field, -1};

    read_infos(server, is_kula, section, add_field, &sum);
    return sum.total;
}

/* A counter ends with its process, so the totals of a ring cannot be compared.
 */
struct eviction_count {
    char run_id[48];
    int64_t keys;
    bool may_evict;
};

static bool
add_eviction_count(void *counts, const redisReply *info)
{
    struct bytes run_id = value_info(info, "run_id");
    struct eviction_count count = {
        .keys = value_info_int(info, "evicted_keys"),
        .may_evict = value_info_int(info, "maxmemory") > 0 &&
                     (value_info_int(info, "maxmemory_policy_rules") > 0 ||
                      !bytes_equal(value_info(info, "maxmemory_policy"),
                                   BYTES_LIT("noeviction")))};

    if (value_info(info, "evicted_keys").size == 0) return false;
    if (run_id.size > 0)
        memcpy(count.run_id, run_id.data,
               min_u64(run_id.size, sizeof(count.run_id) - 1));
    buf_must_add(counts, &count, sizeof(count));
    return true;
}

static void
count_evictions(const struct import *import, struct buf *counts)
{
    read_infos(import->ring.ctl,
               import->target == NULL || import->target->is_kula, "default",
               add_eviction_count, counts);
}

void
import_count_evictions(struct import *import)
{
    if (!import->ctl->is_dry_run)
        count_evictions(import, &import->evictions_before);
}

/* Return false if a process that could evict has ended, or does not answer. */
static bool
subtract_evictions(struct import *import, const struct buf *counts)
{
    const struct eviction_count *now = (const void *)counts->data,
                                *then =
                                    (const void *)import->evictions_before.data;
    size_t count = counts->used / sizeof(*now);
    bool is_whole = true;

    for (size_t i = 0; i < count; i++)
        import->evictions += now[i].keys;
    for (size_t i = 0; i < import->evictions_before.used / sizeof(*then); i++) {
        size_t at = 0;

        while (at < count && strcmp(now[at].run_id, then[i].run_id) != 0)
            at++;
        /* CONFIG RESETSTAT also ends a count. */
        if (at < count && now[at].keys >= then[i].keys) {
            import->evictions -= then[i].keys;
        } else if (then[i].may_evict) {
            is_whole = false;
        }
    }
    return is_whole;
}

static bool
is_info_refused(struct import *import)
{
    redisReply *info =
        pipeline_try(&import->ring, PIPELINE_ANY_DB,
                     PIPELINE_WORDS(BYTES_LIT("INFO"), BYTES_LIT("default")));
    bool is_refused = value_is_error(info, "");

    freeReplyObject(info);
    return is_refused;
}

void
import_note_evictions(struct import *import)
{
    struct buf counts = {0};
    const char *why = NULL;

    if (import->ctl->is_dry_run) return;
    count_evictions(import, &counts);
    if (counts.used == 0 && is_info_refused(import)) {
        why = "its user needs +info";
    } else if (import->evictions_before.used > 0 &&
               !subtract_evictions(import, &counts)) {
        why = "a server has stopped or restarted meanwhile";
    }
    import->are_evictions_unknown = why != NULL;
    if (why != NULL)
        meter_note("cannot tell whether the %s evicted keys; %s",
                   import->ring.name, why);
    buf_deinit(&counts);
}

/* A save resets the count, so its time is part of the mark. */
uint64_t
import_mark_changes(const struct source *source)
{
    int64_t count = sum_info(&source->ctl, source->is_kula, "persistence",
                             "rdb_changes_since_last_save");

    if (count < 0) return 0;
    return hash_mix((uint64_t)count + 1,
                    (uint64_t)sum_info(&source->ctl, source->is_kula,
                                       "persistence", "rdb_last_save_time")) |
           1;
}

bool
import_awaits_link(struct import *import, bool is_down)
{
    bool was_down = import->is_link_down;

    import->is_link_down = is_down;
    if (!is_down) return was_down;
    if (import->ctl->is_forced) return false;
    if (!was_down) {
        meter_note("the cut-over waits, because the source's link to its "
                   "primary is down");
        import->link_deadline_ms = pipeline_deadline_ms(import->ctl);
    }
    return wait_now_ms() < import->link_deadline_ms;
}

/* ---- copying ---- */

static void
find_directives(struct import *import)
{
    if (import->source->sentinels == NULL) return;
    directives_find(import->source,
                    import->ctl->is_dry_run ? NULL : import->ctl,
                    &import->directives);
}

/* Say early what the cut-over will need. */
static void
prepare_cut_over(struct import *import, struct source *source)
{
    struct buf text = {0};

    find_directives(import);
    directives_write(buf_bytes(&import->directives), &text);
    if (text.used > 0) meter_note("%.*s", (int)text.used - 1, text.data);
    buf_deinit(&text);
    import->is_unconfirmed = source->sentinels == NULL && !source->is_kula &&
                             source_is_watched(source);
    if (import->is_unconfirmed)
        meter_note("warning: Sentinels watch the source, and a failover could "
                   "go unnoticed. To follow one, import from a Sentinel's "
                   "address");
}

/* SCAN cannot continue at another server, so it can only refuse. */
static bool
confirm_scan(struct import *import, struct source *source)
{
    const char *doubt =
        import->ctl->is_following
            ? source_doubt_master(source, !import->ctl->is_forced)
            : NULL;

    return doubt == NULL || failure_set(&import->failure, CTL_REFUSED,
                                        IMPORT_NO_CUT_OVER, doubt);
}

/* A former master takes writes until its Sentinels demote it, and loses them.
 */
static bool
confirm_target(struct import *import)
{
    const char *doubt =
        import->target != NULL
            ? source_doubt_master(import->target, !import->ctl->is_forced)
            : NULL;

    return doubt == NULL ||
           failure_set(&import->failure, CTL_REFUSED,
                       "the target may lack keys, because %s; export again",
                       doubt);
}

static void
copy_server(struct import *import, struct source *source)
{
    import->settings = (struct carry_over){
        .from = &source->pipeline,
        .to = import->loader.ring,
        .copies = import->ctl->copies_settings && !import->ctl->is_dry_run};
    import->indexes = (struct index_copy){
        .from = &source->pipeline,
        .to = import->ctl->skips_indexes ? NULL : import->loader.ring,
        .is_from_kula = source->is_kula};
    import->loader.knows_indexes = true;
    if (!carry_over_run(&import->settings) || !index_copy_run(&import->indexes))
        return;
    if (import->ctl->is_following) prepare_cut_over(import, source);
    import->owns_ring = import->was_empty && !source->is_cluster;
    import->uses_scan |= import->ctl->method == METHOD_SCAN;
    if (!import->uses_scan && !follow_run(import, source)) return;
    if (import->uses_scan &&
        !(scan_import_run(import, source) && confirm_scan(import, source) &&
          confirm_target(import)))
        return;
    if (!index_copy_run(&import->indexes)) return;
    find_directives(import);
    if ((import->ctl->is_following || import->uses_scan) &&
        source_is_link_down(source, &import->is_link_down) &&
        import->is_link_down)
        meter_note("the source is a replica whose link to its primary "
                   "is down; the ring may lack the primary's latest writes");
}

/* One of `file` and `source` is open, or the failure is set. */
static int
run_from(struct import *import, struct import_file *file, struct source *source)
{
    int code = import->failure.code == CTL_OK ? open_ring(import)
                                              : import->failure.code;

    import->source = source;
    import->loader.knows_indexes = import->ctl->skips_indexes;
    if (code != CTL_OK)
        return import->failure.code != CTL_OK ? import_report(import) : code;
    import_count_evictions(import);
    if (source != NULL) {
        copy_server(import, source);
        import->loader.other_problems +=
            import->settings.problems + import->indexes.problems;
    } else if (file != NULL) {
        (void)import_file_load(file);
    }
    if (import->failure.code == CTL_OK) import_note_evictions(import);
    return import_report(import);
}

void
import_deinit(struct import *import)
{
    pipeline_close(&import->ring);
    buf_deinit(&import->evictions_before);
    carry_over_deinit(&import->settings);
    index_copy_deinit(&import->indexes);
    loader_deinit(&import->loader);
    key_report_deinit(&import->skipped);
    key_report_deinit(&import->extra);
    buf_deinit(&import->directives);
}

int
import_run(struct ctl *ctl)
{
    struct import import = {.ctl = ctl, .loader.skipped = &import.skipped};
    struct import_file file = {.import = &import, .activity = "importing"};
    bool is_server = ctl->word_count > 0 && options_is_address(ctl->words[0]);
    struct source source;
    int code;

    if (ctl->word_count < 1 || ctl->word_count > (is_server ? 2 : 1) ||
        ctl->prunes)
        return ctl_usage(ctl);
    if (ctl->is_following && (ctl->is_dry_run || !is_server))
        return ctl_fail(ctl, CTL_USAGE,
                        "--follow needs a redis:// URL, and has no --dry-run");
    if (ctl->method != METHOD_AUTO && !is_server)
        return ctl_fail(ctl, CTL_USAGE, "--method needs a redis:// URL");
    if (ctl->copies_settings && !is_server)
        return ctl_fail(ctl, CTL_USAGE, "--settings needs a redis:// URL");
    meter_init(&import.meter);
    if (is_server) {
        (void)source_open(&source, ctl, &import.failure);
        code = run_from(&import, NULL, &source);
        source_close(&source);
    } else {
        import_file_check_aof_base(&import, ctl->words[0]);
        (void)import_file_open(&file, ctl->words[0]);
        code = run_from(&import, &file, NULL);
        if (file.data.fd >= 0) (void)close(file.data.fd);
    }
    import_deinit(&import);
    return code;
}

static bool
check_target(struct source *target, struct failure *failure)
{
    if (target->is_cluster || !target->has_exact_expiry)
        return failure_set(failure, CTL_REFUSED,
                           "the target must be Redis 7.0 or later, or Valkey, "
                           "without cluster mode");
    return source_pin(target) &&
           (!target->is_replica ||
            failure_set(failure, CTL_REFUSED,
                        "the target is a replica; name its primary"));
}

int
import_run_reversed(const struct ctl *ctl)
{
    struct source ring = {0}, target;
    struct import import = {.ctl = ctl,
                            .target = &target,
                            .uses_scan = true,
                            .loader.skipped = &import.skipped};
    int code;

    if (ctl->is_for_valkey || ctl->target_version != 0) return ctl_usage(ctl);
    meter_init(&import.meter);
    if (source_open_target(&target, ctl, &import.failure) &&
        check_target(&target, &import.failure))
        (void)source_open_ring(&ring, ctl, &import.failure);
    code = run_from(&import, NULL, &ring);
    import_deinit(&import);
    source_close(&ring);
    source_close(&target);
    return code;
}
