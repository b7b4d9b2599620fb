/*
 * The verb backup. The nodes take snapshots (backup_cut.h). One after another,
 * each is copied here, and the slots that its node led are replayed
 * (frame_file.h) and written as RDB (export.h).
 *
 * With fewer copies of a prefix, a primary may have only a stub of a value. A
 * second pass then looks for that version in the other nodes' snapshots.
 */
#include "ctl/backup/backup.h"

#include "base/hash.h"
#include "base/memory.h"
#include "base/number.h"
#include "ctl/backup/backup_cut.h"
#include "ctl/backup/frame_file.h"
#include "ctl/backup/sync.h"
#include "ctl/migrate/export.h"
#include "ctl/table.h"
#include "storage/store/collections/collection_view.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

enum { READS_AHEAD = 4, PROGRESS_EVERY = 1024 };

/* A value that its primary lacks. */
struct wanted {
    uint64_t id; /* of key and version */
    int64_t expire_ms;
    bool is_found;
};

struct backup_job {
    struct failure failure;
    struct meter meter;
    struct cut cut;
    struct frame_job frames;
    rdb_visitor *write;
    void *writer;
    uint64_t keys, users;
    int64_t time_ms;
    struct buf wanted; /* struct wanted; sorted in the second pass */
    size_t missing;    /* of those */
    bool is_second_pass;
    bool is_collected; /* by the contacted node; see sync.h */
    /* Progress. */
    struct cut_node *node;
    uint32_t nodes_done, nodes_total, steps;
    uint64_t done, total;
};

static void
show(struct backup_job *job, const char *activity)
{
    meter_show(&job->meter, "node %u of %u: %s, %s; %" PRIu64 " keys so far",
               job->nodes_done + 1, job->nodes_total, activity,
               table_share((int64_t)min_u64(job->done, job->total),
                           (int64_t)job->total)
                   .text,
               job->keys);
}

static void
note_replayed(void *context, uint64_t bytes)
{
    struct backup_job *job = context;

    job->done += bytes;
    if (++job->steps % PROGRESS_EVERY != 0 && bytes < PROGRESS_EVERY) return;
    show(job, "converting");
    cut_keep_alive(&job->cut, NULL);
}

/* ---- Keys ---- */

static uint64_t
id_of(const struct object *object)
{
    return hash_mix(hash_mix(hash_plain(object_key(object)), object_db(object)),
                    object->stamp.bits);
}

static int
compare_wanted(const void *a, const void *b)
{
    const struct wanted *left = a, *right = b;

    return (left->id > right->id) - (left->id < right->id);
}

static bool
wants_key(void *context, const struct object *object)
{
    struct backup_job *job = context;
    struct wanted key = {0}, *found;

    if (!job->is_second_pass && !object_is_stub(object)) return true;
    key.id = id_of(object);
    key.expire_ms = store_key_expiry_ms(object);
    if (!job->is_second_pass) {
        buf_must_add(&job->wanted, &key, sizeof(key));
        job->missing++;
        return false;
    }
    found = bsearch(&key, job->wanted.data, job->wanted.used / sizeof(key),
                    sizeof(key), compare_wanted);
    if (found == NULL || found->is_found || object_is_stub(object) ||
        found->expire_ms != key.expire_ms)
        return false;
    found->is_found = true;
    job->missing--;
    return true;
}

static bool
write_item(void *context, const struct rdb_item *item)
{
    struct backup_job *job = context;

    job->keys += item->kind == RDB_KEY_END;
    note_replayed(job, 0);
    return job->write(job->writer, item);
}

/* ---- One snapshot ---- */

struct segment_copy {
    uint64_t id, bytes;
    uint64_t at; /* in the file, at the start of a page */
};

struct snapshot {
    FILE *stream;
    struct segment_copy *segments;
    size_t count;
    struct log_prefix prefix;
    uint64_t end; /* the place behind its last ordered frame */
};

/* The first reply shows the size of a part. Later requests go ahead. */
static bool
download(struct backup_job *job, FILE *stream,
         const struct segment_copy *segment)
{
    uint64_t asked = 0, got = 0, part = 0;
    bool is_ok = fseeko(stream, (off_t)segment->at, SEEK_SET) == 0 ||
                 frame_job_fail(&job->frames);

    while (is_ok && got < segment->bytes) {
        redisReply *reply;

        if (part == 0) cut_send(job->node, "READ %" PRIu64 " 0", segment->id);
        for (; asked < min_u64(segment->bytes, got + READS_AHEAD * part);
             asked += part)
            cut_send(job->node, "READ %" PRIu64 " %" PRIu64, segment->id,
                     asked);
        reply = cut_receive(&job->cut, job->node, REDIS_REPLY_STRING);
        if (reply == NULL) return false;
        if (part == 0) asked = part = reply->len;
        if (part == 0 || reply->len != min_u64(part, segment->bytes - got)) {
            is_ok = failure_set(&job->failure, CTL_DAMAGED,
                                "%s: a segment of its snapshot has changed",
                                job->node->member->address);
        } else if (fwrite(reply->str, reply->len, 1, stream) != 1) {
            is_ok = frame_job_fail(&job->frames);
        }
        got += reply->len;
        job->done += reply->len;
        freeReplyObject(reply);
        show(job, "copying");
        cut_keep_alive(&job->cut, job->node);
    }
    return is_ok;
}

static bool
download_all(struct backup_job *job, struct snapshot *snapshot)
{
    const redisReply *files = job->node->files;
    uint64_t page = (uint64_t)sysconf(_SC_PAGESIZE), at = 0;

    snapshot->count = value_count(files) / 2;
    snapshot->segments =
        mem_must_zero((snapshot->count + 1) * sizeof(*snapshot->segments));
    job->done = job->total = 0;
    for (size_t i = 0; i < snapshot->count; i++) {
        struct segment_copy *segment = &snapshot->segments[i];

        segment->id = (uint64_t)value_number(value_at(files, 2 * i));
        segment->bytes = (uint64_t)value_number(value_at(files, 2 * i + 1));
        segment->at = at;
        at += (segment->bytes + page - 1) / page * page;
        job->total += segment->bytes;
    }
    snapshot->stream = frame_job_open_file(&job->frames);
    if (snapshot->stream == NULL) return false;
    for (size_t i = 0; i < snapshot->count; i++) {
        if (!download(job, snapshot->stream, &snapshot->segments[i]))
            return false;
    }
    return fflush(snapshot->stream) == 0 || frame_job_fail(&job->frames);
}

/* Without `frames`, only scan the segments for the prefix. */
static enum extract_result
read_segments(struct backup_job *job, struct snapshot *snapshot,
              struct frame_parts *frames)
{
    enum extract_result result = EXTRACT_OK;

    job->done = 0;
    for (size_t i = 0; i < snapshot->count && result == EXTRACT_OK; i++) {
        const struct segment_copy *segment = &snapshot->segments[i];
        void *memory;

        if (segment->bytes == 0) continue;
        memory = mmap(NULL, segment->bytes, PROT_READ, MAP_PRIVATE,
                      fileno(snapshot->stream), (off_t)segment->at);
        if (memory == MAP_FAILED) {
            (void)frame_job_fail(&job->frames);
            return EXTRACT_STOPPED;
        }
        if (frames == NULL) {
            log_prefix_scan(&snapshot->prefix, segment->id,
                            bytes_of(memory, segment->bytes));
            if (log_prefix_scanned(&snapshot->prefix) > 0)
                snapshot->end = log_place(
                    segment->id, log_prefix_scanned(&snapshot->prefix));
        } else {
            result = extract_frames(&snapshot->prefix, segment->id,
                                    bytes_of(memory, segment->bytes),
                                    job->node->slots, frame_parts_add, frames);
        }
        (void)munmap(memory, segment->bytes);
        job->done += segment->bytes;
        show(job, frames == NULL ? "checking" : "sorting");
        cut_keep_alive(&job->cut, NULL);
    }
    return result;
}

/* The node was running, so its log must count up to the end. */
static enum extract_result
choose_frames(struct backup_job *job, struct frame_parts *frames)
{
    struct snapshot snapshot = {0};
    enum extract_result result = download_all(job, &snapshot)
                                     ? read_segments(job, &snapshot, NULL)
                                     : EXTRACT_STOPPED;

    if (result == EXTRACT_OK) {
        log_prefix_finish(&snapshot.prefix);
        frame_parts_init(frames, &job->frames, job->total);
        result = snapshot.prefix.cut >= snapshot.end
                     ? read_segments(job, &snapshot, frames)
                     : EXTRACT_DAMAGED;
    }
    if (snapshot.stream != NULL) (void)fclose(snapshot.stream);
    log_prefix_deinit(&snapshot.prefix);
    mem_free(snapshot.segments);
    return result;
}

static bool
convert(struct backup_job *job, struct cut_node *node)
{
    struct frame_parts frames = {0};
    enum extract_result result;

    job->node = node;
    job->frames.is_of_ring = node->is_in_ring;
    job->frames.wall_ms = job->time_ms;
    result = choose_frames(job, &frames);
    job->done = 0;
    job->total = frames.bytes;
    if (result == EXTRACT_OK) result = frame_parts_replay(&frames);
    frame_parts_close(&frames);
    job->nodes_done++;
    if (result == EXTRACT_NO_MEMORY) return failure_no_memory(&job->failure);
    return result == EXTRACT_OK ||
           failure_set(&job->failure, CTL_DAMAGED,
                       "%s: its log is damaged or has an old format; run "
                       "BGREWRITEAOF there, and try again",
                       node->member->address);
}

/* ---- The ring ---- */

static bool
find_missing_values(struct backup_job *job)
{
    struct cut *cut = &job->cut;

    qsort(job->wanted.data, job->missing, sizeof(struct wanted),
          compare_wanted);
    job->is_second_pass = true;
    job->nodes_total += cut->members.count;
    for (uint32_t i = 0; i < cut->members.count && job->missing > 0; i++) {
        struct cut_node *node = &cut->nodes[i];

        if (!cut_is_open(node) || node->slot_count == SLOT_COUNT) continue;
        for (size_t at = 0; at < sizeof(node->slots); at++)
            node->slots[at] = (uint8_t)~node->slots[at];
        if (!convert(job, node)) return false;
    }
    return job->missing == 0 ||
           failure_set(&job->failure, CTL_TIMED_OUT,
                       "%zu values with fewer copies are on no node that "
                       "answers; see kula-ctl status",
                       job->missing);
}

static bool
write_keys(struct backup_job *job)
{
    struct cut *cut = &job->cut;
    bool has_stubs = false;

    for (uint32_t i = 0; i < cut->members.count; i++) {
        job->nodes_total += cut->nodes[i].slot_count > 0;
        has_stubs |= cut->nodes[i].has_stubs;
    }
    for (uint32_t i = 0; i < cut->members.count && !has_stubs; i++) {
        if (cut->nodes[i].slot_count == 0) cut_release(cut, &cut->nodes[i]);
    }
    for (uint32_t i = 0; i < cut->members.count; i++) {
        if (cut->nodes[i].slot_count == 0) continue;
        if (!convert(job, &cut->nodes[i])) return false;
        if (!has_stubs) cut_release(cut, &cut->nodes[i]);
    }
    if (job->missing > 0 && !find_missing_values(job)) return false;
    /* END also tells a node that its part has succeeded. */
    for (uint32_t i = 0; i < cut->members.count; i++)
        if (cut_is_open(&cut->nodes[i])) cut_release(cut, &cut->nodes[i]);
    return true;
}

static bool
write_aux(const struct backup_job *job, const char *name, struct bytes value)
{
    return job->write(job->writer,
                      &(struct rdb_item){.kind = RDB_AUX,
                                         .element = {.name = bytes_str(name),
                                                     .value = value}});
}

static bool
write_users(struct backup_job *job, struct cut_node *node)
{
    struct buf line = {0};
    redisReply *users;
    bool is_ok;

    cut_send(node, "USERS");
    users = cut_receive(&job->cut, node, REDIS_REPLY_ARRAY);
    is_ok = users != NULL;
    for (size_t i = 0; is_ok && i + 1 < value_count(users); i += 2) {
        struct bytes name = value_bytes(value_at(users, i));
        struct bytes rules = value_bytes(value_at(users, i + 1));

        line.used = 0;
        buf_must_add(&line, name.data, name.size);
        buf_must_add(&line, " ", 1);
        buf_must_add(&line, rules.data, rules.size);
        is_ok = write_aux(job, BACKUP_AUX_USER, buf_bytes(&line));
        job->users++;
    }
    buf_deinit(&line);
    freeReplyObject(users);
    return is_ok;
}

static bool
write_lines(struct backup_job *job, struct cut_node *node,
            const char *subcommand, const char *aux)
{
    redisReply *lines;
    bool is_ok;

    cut_send(node, "%s", subcommand);
    lines = cut_receive(&job->cut, node, REDIS_REPLY_ARRAY);
    is_ok = lines != NULL;
    for (size_t i = 0; is_ok && i < value_count(lines); i++)
        is_ok = write_aux(job, aux, value_bytes(value_at(lines, i)));
    freeReplyObject(lines);
    return is_ok;
}

/* During an upgrade, only some nodes can list the settings. */
static bool
write_rules_and_indexes(struct backup_job *job, struct cut_node *node)
{
    for (uint32_t i = 0; i < job->cut.members.count && !node->has_settings;
         i++) {
        struct cut_node *other = &job->cut.nodes[i];

        if (cut_is_open(other) && other->has_settings) node = other;
    }
    if (!node->has_settings)
        meter_note("%s has release 1.0, whose backups lack the prefixes' "
                   "consistency options and the ring's settings",
                   node->member->address);
    return write_lines(job, node, "RULES", BACKUP_AUX_RULE) &&
           (!node->has_settings ||
            write_lines(job, node, "SETTINGS", BACKUP_AUX_SETTING)) &&
           write_lines(job, node, "INDEXES", BACKUP_AUX_INDEX);
}

/* The new file has its own header and function libraries. */
static bool
pass_item(void *context, const struct rdb_item *item)
{
    struct backup_job *job = context;

    if (item->kind == RDB_LIBRARY) return true;
    if (item->kind == RDB_SKIPPED)
        return failure_set(
            &job->failure, CTL_NEGATIVE,
            "the backup has %s; use the node's version of kula-ctl",
            item->skipped.what);
    if (item->kind == RDB_AUX) {
        struct bytes name = item->element.name;

        if (bytes_equal(name, BYTES_LIT(BACKUP_AUX_TIME))) {
            (void)number_parse_int(item->element.value, &job->time_ms);
        } else if (bytes_equal(name, BYTES_LIT(BACKUP_AUX_USER))) {
            job->users++;
        } else if (!bytes_equal(name, BYTES_LIT(BACKUP_AUX_RULE)) &&
                   !bytes_equal(name, BYTES_LIT(BACKUP_AUX_SETTING)) &&
                   !bytes_equal(name, BYTES_LIT(BACKUP_AUX_INDEX))) {
            return true;
        }
    }
    return job->write(job->writer, item);
}

static bool
is_outside(const struct ctl *ctl)
{
    struct gather gather;
    bool is_outside =
        gather_run(&gather, ctl, 0, NULL) && gather_is_outside(&gather, ctl);

    gather_deinit(&gather);
    return is_outside;
}

static bool
produce(void *context, rdb_visitor *write, void *writer)
{
    struct backup_job *job = context;
    char time[NUMBER_INT_ROOM];
    struct cut_node *first;

    if (job->cut.ctl->is_functions_only) return true;
    job->write = write;
    job->writer = writer;
    job->is_collected = job->cut.relay == NULL && is_outside(job->cut.ctl);
    if (job->is_collected) {
        meter_note("only the contacted node can be reached from here, so it "
                   "collects the backup");
        return sync_read_backup(job->cut.ctl, pass_item, job, &job->meter,
                                &job->failure);
    }
    if (!cut_take(&job->cut)) return false;
    for (first = job->cut.nodes; first->slot_count == 0;)
        first++;
    job->time_ms = first->time_ms;
    if (job->cut.is_for_export)
        return write_lines(job, first, "INDEXES", BACKUP_AUX_INDEX) &&
               write_keys(job);
    return write_aux(job, BACKUP_AUX_TIME,
                     bytes_of(time, number_format_int(time, job->time_ms))) &&
           write_users(job, first) && write_rules_and_indexes(job, first) &&
           write_keys(job);
}

static void
report(const struct backup_job *job, const struct export_source *source,
       const char *path)
{
    struct buf out = {0};
    struct json json;

    if (job->cut.ctl->is_json) {
        json_begin(&json, &out, "backup");
        json_bool(&json, "ok", !source->lacks_libraries);
        json_text(&json, "file", path);
        json_int(&json, "bytes", (int64_t)source->bytes);
        tally_json(&source->tally, &json);
        json_int(&json, "users", (int64_t)job->users);
        json_int(&json, "time_ms", job->time_ms);
        if (!job->is_collected)
            json_int(&json, "paused_ms", job->cut.paused_ms);
        json_int(&json, "elapsed_ms", meter_elapsed_ms(&job->meter));
        json_finish(&json);
    } else {
        buf_must_printf(&out, "Backed up ");
        tally_write(&source->tally, &out);
        buf_must_printf(&out, " to %s: %s.\nUsers: %" PRIu64 ".", path,
                        table_size((int64_t)source->bytes).text, job->users);
        if (!job->is_collected)
            buf_must_printf(&out, " Writes paused for %" PRId64 " ms.",
                            job->cut.paused_ms);
        buf_must_add(&out, "\n", 1);
    }
    ctl_print(&out);
}

/* The file has no name, so nothing is left however this process ends. */
static int
run_relayed(struct backup_job *job, struct export_source *source)
{
    struct relay relay;
    redisReply *libraries = relay_open(&relay, &job->failure)
                                ? relay_ask(&relay, "FUNCTIONS", &job->failure)
                                : NULL;
    FILE *file = libraries != NULL ? frame_job_open_file(&job->frames) : NULL;
    int fd = file != NULL ? fileno(file) : -1, code;

    job->cut.relay = &relay;
    if (file != NULL)
        (void)export_write_fd(job->cut.ctl, fd, libraries, source,
                              &job->failure);
    cut_deinit(&job->cut);
    job->cut.relay = NULL;
    relay_close(&relay);
    freeReplyObject(libraries);
    buf_deinit(&job->wanted);
    code = relay_answer(fd, source->bytes, &job->failure);
    if (file != NULL) (void)fclose(file);
    return code;
}

static void
init_job(struct backup_job *job, const struct ctl *ctl, const char *directory)
{
    *job = (struct backup_job){
        .cut = {.ctl = ctl, .failure = &job->failure, .meter = &job->meter},
        .frames = {.directory = directory,
                   .failure = &job->failure,
                   .visitor = {wants_key, write_item, job},
                   .progress = note_replayed},
    };
    meter_init(&job->meter);
}

bool
backup_read_keys(const struct ctl *ctl, const char *directory,
                 rdb_visitor *visit, void *context, struct failure *failure)
{
    struct backup_job job;
    bool is_ok;

    init_job(&job, ctl, directory);
    job.cut.is_for_export = true;
    is_ok = produce(&job, visit, context);
    cut_deinit(&job.cut);
    buf_deinit(&job.wanted);
    return is_ok ||
           failure_set(failure, job.failure.code, "%s%s", job.failure.text,
                       job.failure.code == CTL_NO_CONNECTION
                           ? ""
                           : "; --method scan needs no snapshot, but is "
                             "not exact under writes");
}

int
backup_run(struct ctl *ctl)
{
    struct backup_job job;
    struct export_source source = {.produce = produce, .context = &job};
    struct buf path = {0};
    bool is_ok;

    /* Another product's format would leave out keys. */
    if (ctl->word_count != 1 || ctl->is_for_valkey || ctl->target_version != 0)
        return ctl_usage(ctl);
    init_job(&job, ctl, ctl->words[0]);
    if (ctl->is_relayed) return run_relayed(&job, &source);
    buf_must_printf(&path, "%s/" BACKUP_FILE "%c", ctl->words[0], '\0');
    is_ok = (mkdir(ctl->words[0], 0700) == 0 || errno == EEXIST ||
             frame_job_fail(&job.frames)) &&
            export_sync_parent(ctl->words[0], &job.failure) &&
            export_write(ctl, path.data, &source, &job.failure);
    cut_deinit(&job.cut);
    meter_clear();
    if (is_ok) report(&job, &source, path.data);
    buf_deinit(&path);
    buf_deinit(&job.wanted);
    if (!is_ok) return ctl_fail(ctl, job.failure.code, "%s", job.failure.text);
    return source.lacks_libraries ? CTL_NEGATIVE : CTL_OK;
}
