/*
 * The verb import: checks, RDB files, and the report. follow.c or scan_import.c
 * copies a running server.
 */
#include "ctl/migrate/import.h"

#include "base/hash.h"
#include "ctl/migrate/directives.h"
#include "ctl/table.h"
#include "ctl/wait.h"
#include "storage/rdb/reader.h"
#include "system/os/disk/rdb_file.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>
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

static void
add_field(const redisReply *info, const char *field, int64_t *total)
{
    if (value_info(info, field).size > 0)
        *total = (*total > 0 ? *total : 0) + value_info_int(info, field);
}

/* Return the nodes' total, or -1 if none tells. */
static int64_t
sum_info(const struct ctl *server, bool is_kula, const char *section,
         const char *field)
{
    const char *words[] = {"INFO", section};
    struct gather gather = {0};
    int64_t total = -1;

    if (is_kula) (void)gather_run(&gather, server, 2, words);
    for (uint32_t i = 0; i < gather.count; i++)
        add_field(gather.nodes[i].answer, field, &total);
    if (total < 0) {
        redisReply *info = peer_try(server, 2, words);

        add_field(info, field, &total);
        freeReplyObject(info);
    }
    gather_deinit(&gather);
    return total;
}

int64_t
import_count_evictions(const struct import *import)
{
    if (import->ctl->is_dry_run) return 0;
    return sum_info(import->ring.ctl,
                    import->target == NULL || import->target->is_kula, "stats",
                    "evicted_keys");
}

void
import_note_evictions(struct import *import, int64_t before)
{
    int64_t now = import_count_evictions(import);
    redisReply *info = now >= 0
                           ? NULL
                           : pipeline_try(&import->ring, PIPELINE_ANY_DB,
                                          PIPELINE_WORDS(BYTES_LIT("INFO"),
                                                         BYTES_LIT("stats")));

    import->are_evictions_unknown = value_is_error(info, "");
    freeReplyObject(info);
    if (import->are_evictions_unknown)
        meter_note("cannot tell whether the %s evicted keys; its user needs "
                   "+info",
                   import->ring.name);
    if (before >= 0 && now > before) import->evictions = now - before;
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

/* ---- files ---- */

struct file {
    struct import *import;
    const char *path;
    const char *activity; /* for the progress line */
    bool is_checking;
    uint64_t size; /* 0: not a regular file */
    struct rdb_file data;
    char start[8]; /* its first bytes */
};

#define AOF_ADVICE "start Redis on it, and import from that server"

/* Say what a file is that was taken for RDB data, or return NULL. */
static const char *
identify(const struct file *file)
{
    static const struct {
        const char *start, *text;
    } kinds[] = {
        {"\x1f\x8b", "it is compressed; use 'zcat FILE | kula-ctl import -'"},
        {"\x28\xb5\x2f\xfd",
         "it is compressed; use 'zstdcat FILE | kula-ctl import -'"},
        {"\xfd"
         "7zXZ",
         "it is compressed; use 'xzcat FILE | kula-ctl import -'"},
        {"BZh", "it is compressed; use 'bzcat FILE | kula-ctl import -'"},
        {"*", "it is an append-only file; " AOF_ADVICE},
        {"#TS:", "it is an append-only file; " AOF_ADVICE},
        {"file ", "it is the manifest of append-only files; " AOF_ADVICE},
    };
    const char *suffix = strrchr(file->path, '.');

    if (file->data.error == EISDIR)
        return "it is a directory. Name the RDB file in it. For append-only "
               "files, " AOF_ADVICE;
    for (size_t i = 0; i < ARRAY_LEN(kinds); i++) {
        if (!memcmp(file->start, kinds[i].start, strlen(kinds[i].start)))
            return kinds[i].text;
    }
    /* Redis 5 and 6 start it with RDB data. */
    if (suffix != NULL && !strcmp(suffix, ".aof"))
        return "it is an append-only file; " AOF_ADVICE;
    return NULL;
}

static struct bytes
next_chunk(void *self)
{
    struct file *file = self;
    struct import *import = file->import;
    uint64_t done = file->data.offset, keys = tally_keys(&import->loader.tally);
    int64_t elapsed_ms = meter_elapsed_ms(&import->meter) + 1;
    struct bytes chunk;

    if (file->is_checking) {
        meter_show(&import->meter, "checking: %s",
                   table_share((int64_t)done, (int64_t)file->size).text);
    } else if (done == 0 || done > file->size) {
        meter_show(&import->meter, "%s: %" PRIu64 " keys, %s", file->activity,
                   keys, table_size((int64_t)done).text);
    } else {
        meter_show(
            &import->meter,
            "%s: %s, %" PRIu64 " keys, %" PRIu64 " keys/s, ETA %s",
            file->activity,
            table_share((int64_t)done, (int64_t)file->size).text, keys,
            keys * 1000 / (uint64_t)elapsed_ms,
            table_age((int64_t)((double)elapsed_ms / 1000 *
                                (double)(file->size - done) / (double)done))
                .text);
    }
    chunk = rdb_file_next(&file->data);
    if (done == 0 && chunk.size > 0)
        memcpy(file->start, chunk.data,
               min_u64(chunk.size, sizeof(file->start)));
    return chunk;
}

static bool
accept_item(void *context, const struct rdb_item *item)
{
    (void)context;
    (void)item;
    return true;
}

static bool
read_file(struct file *file, rdb_visitor *visit, void *context)
{
    struct rdb_input input = rdb_input_of_source(next_chunk, file);
    struct failure *failure = &file->import->failure;
    bool is_ok = rdb_read_whole_file(&input, visit, context);
    const char *kind = is_ok ? NULL : identify(file);

    if (kind != NULL)
        return failure_set(failure,
                           file->data.error != 0 ? CTL_NO_FILE : CTL_DAMAGED,
                           "%s: not an RDB file: %s", file->path, kind);
    if (file->data.error != 0)
        return failure_set(failure, CTL_NO_FILE, "%s: %s", file->path,
                           strerror(file->data.error));
    if (is_ok) return true;
    return failure_set(
        failure, input.status == RDB_NO_MEMORY ? CTL_NEGATIVE : CTL_DAMAGED,
        "%s: %s", file->path, input.error);
}

/* A damaged file is found out before it changes the ring. A pipe cannot be. */
static bool
check_file(struct file *file)
{
    off_t start = lseek(file->data.fd, 0, SEEK_CUR);

    if (file->size == 0 || file->import->ctl->is_dry_run) return true;
    file->is_checking = true;
    if (!read_file(file, accept_item, NULL)) return false;
    file->is_checking = false;
    file->data.offset = 0;
    meter_init(&file->import->meter);
    return lseek(file->data.fd, start, SEEK_SET) == start ||
           failure_set(&file->import->failure, CTL_NO_FILE, "%s: %s",
                       file->path, strerror(errno));
}

static bool
open_file(struct file *file, const char *path)
{
    bool is_stdin = !strcmp(path, "-");
    struct stat status;

    file->path = is_stdin ? "standard input" : path;
    file->data.fd =
        is_stdin ? dup(STDIN_FILENO) : open(path, O_RDONLY | O_CLOEXEC);
    if (file->data.fd < 0 || fstat(file->data.fd, &status) != 0)
        return failure_set(&file->import->failure, CTL_NO_FILE, "%s: %s",
                           file->path, strerror(errno));
    if (S_ISREG(status.st_mode)) file->size = (uint64_t)status.st_size;
    return true;
}

/* The later writes are in files beside it, named NAME.N.incr.aof. */
static void
check_aof_base(struct import *import, const char *path)
{
    const char *slash = strrchr(path, '/');
    struct buf pattern = {0};
    struct stat status;
    glob_t found = {0};

    if (strstr(path, ".base.rdb") == NULL) return;
    meter_note("warning: the base of an append-only log lacks the "
               "later writes. To get all, " AOF_ADVICE);
    for (const char *at = path; slash != NULL && at <= slash; at++)
        buf_must_printf(&pattern, "%s%c", strchr("*?[\\", *at) ? "\\" : "",
                        *at);
    buf_must_printf(&pattern, "*.incr.aof%c", '\0');
    (void)glob(pattern.data, 0, NULL, &found);
    for (size_t i = 0; i < found.gl_pathc; i++) {
        if (stat(found.gl_pathv[i], &status) != 0 || status.st_size == 0)
            continue;
        meter_note("skipped the writes in %s", found.gl_pathv[i]);
        import->loader.other_problems++;
    }
    globfree(&found);
    buf_deinit(&pattern);
}

bool
import_read_backup(struct import *import, const char *path, rdb_visitor *visit,
                   void *context)
{
    struct file file = {.import = import,
                        .activity = "restoring",
                        .is_checking = visit != loader_add};
    bool is_ok;

    meter_init(&import->meter);
    is_ok = open_file(&file, path) && read_file(&file, visit, context);
    if (file.data.fd >= 0) (void)close(file.data.fd);
    return is_ok;
}

/* ---- the report ---- */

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

static int
report(const struct import *import)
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
run_from(struct import *import, struct file *file, struct source *source)
{
    int code = import->failure.code == CTL_OK ? open_ring(import)
                                              : import->failure.code;
    int64_t evictions;

    import->source = source;
    import->loader.knows_indexes = import->ctl->skips_indexes;
    if (code != CTL_OK)
        return import->failure.code != CTL_OK ? report(import) : code;
    evictions = import_count_evictions(import);
    if (source != NULL) {
        copy_server(import, source);
        import->loader.other_problems +=
            import->settings.problems + import->indexes.problems;
    } else if (file != NULL && check_file(file) &&
               read_file(file, loader_add, &import->loader)) {
        (void)loader_flush(&import->loader);
    }
    if (import->failure.code == CTL_OK)
        import_note_evictions(import, evictions);
    return report(import);
}

void
import_deinit(struct import *import)
{
    pipeline_close(&import->ring);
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
    struct file file = {.import = &import, .activity = "importing"};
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
        check_aof_base(&import, ctl->words[0]);
        (void)open_file(&file, ctl->words[0]);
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
