/*
 * The verb export. Counts and the version precede the data that decides them,
 * so they are patched in the temporary file. The checksum comes from reading it
 * back. Only then is the file renamed.
 */
#include "ctl/migrate/export.h"

#include "ctl/backup/backup.h"
#include "ctl/migrate/fetch.h"
#include "ctl/migrate/import.h"
#include "ctl/migrate/libraries.h"
#include "ctl/migrate/meter.h"
#include "ctl/migrate/tally.h"
#include "ctl/table.h"
#include "ctl/wait.h"
#include "storage/rdb/crc64.h"
#include "storage/rdb/format.h"
#include "storage/rdb/reader.h"
#include "storage/rdb/writer.h"
#include "system/os/disk/new_file.h"
#include "system/os/disk/rdb_file.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <libgen.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum { BUFFER_BYTES = 256 * 1024, PRINTED_KEYS_MAX = 20 };

/* The first versions with it, as in ctl.target_version. */
enum { REDIS_FIELD_EXPIRY = 704, VALKEY_FIELD_EXPIRY = 900 };

struct export
{
    const struct ctl *ctl;
    const char *path;
    struct failure *failure;
    struct meter meter;
    struct pipeline ring;
    struct tally tally;
    int fd;
    uint64_t flushed; /* bytes of the file before `out` */
    struct rdb_output out;
    uint32_t version; /* without regard to boundary words */
    struct key_report skipped_keys;
    bool is_skipping; /* the present key */
    bool lacks_libraries, lacks_indexes;
    /* Streams with released entries or producers were written, or reduced. */
    bool has_stream_extras, lost_stream_extras;
    struct key_report
        boundary_keys; /* streams with such words; see rdb/README */
    struct key_report refused_keys; /* hashes that the target cannot load */
    uint64_t db;
    /* the key in progress */
    struct rdb_key key;
    struct rdb_writer writer;
    uint64_t key_at,
        head_at; /* in the file; head_at is 0 until it is written */
};

static char temporary_path[PATH_MAX]; /* for the signal handler */

static void
on_signal(int number)
{
    (void)number;
    (void)unlink(temporary_path);
    _exit(CTL_INTERRUPTED);
}

/* ---- the file ---- */

static bool
fail_on_file(struct export *export, int error)
{
    return failure_set(export->failure, CTL_NO_FILE, "%s: %s", export->path,
                       strerror(error));
}

static bool
create_file(struct export *export)
{
    struct stat status;

    if (!strcmp(export->path, "-") ||
        (lstat(export->path, &status) == 0 && !S_ISREG(status.st_mode)))
        return failure_set(export->failure, CTL_NO_FILE,
                           "%s: not a regular file", export->path);
    export->fd = new_file_create_beside(export->path, temporary_path);
    if (export->fd < 0) return fail_on_file(export, errno);
    (void)signal(SIGINT, on_signal);
    (void)signal(SIGTERM, on_signal);
    (void)signal(SIGHUP, on_signal);
    (void)signal(SIGXFSZ, SIG_IGN);
    return true;
}

/* Write `out` at an offset, and empty it. */
static bool
write_at(struct export *export, uint64_t offset)
{
    struct buf *data = &export->out.buf;
    size_t at = 0;

    if (export->out.has_failed) return failure_no_memory(export->failure);
    while (at < data->used) {
        ssize_t size = pwrite(export->fd, data->data + at, data->used - at,
                              (off_t)(offset + at));

        if (size < 0) return fail_on_file(export, errno);
        at += (size_t)size;
    }
    data->used = 0;
    return true;
}

static uint64_t
file_size(const struct export *export)
{
    return export->flushed + export->out.buf.used;
}

static bool
flush(struct export *export)
{
    uint64_t offset = export->flushed;

    export->flushed = file_size(export);
    return write_at(export, offset);
}

static bool
append_checksum(struct export *export)
{
    struct rdb_file file = {.fd = export->fd};
    struct bytes chunk;
    uint64_t crc = 0;

    if (ftruncate(export->fd, (off_t) export->flushed) != 0)
        return fail_on_file(export, errno);
    while ((chunk = rdb_file_next(&file)).size > 0)
        crc = crc64_update(crc, chunk);
    if (file.error != 0) return fail_on_file(export, file.error);
    rdb_output_little(&export->out, crc, 8);
    return flush(export);
}

bool
export_sync_parent(const char *path, struct failure *failure)
{
    return new_file_sync_parent(path) ||
           failure_set(failure, CTL_NO_FILE, "%s: %s", path, strerror(errno));
}

static bool
publish_file(struct export *export)
{
    if (fsync(export->fd) != 0 ||
        !new_file_publish(AT_FDCWD, temporary_path, export->path))
        return fail_on_file(export, errno);
    return true;
}

/* Choose the highest version that every intended reader accepts, so that as
 * many others as possible refuse the file. */
static uint32_t
final_version(const struct export *export)
{
    if (export->has_stream_extras) return RDB_VERSION_REDIS_8_8;
    if (export->boundary_keys.total == 0 || export->writer.is_padded)
        return export->version;
    if (export->ctl->is_for_valkey) return RDB_VERSION_VALKEY_9;
    return export->ctl->target_version == 0 &&
                   export->version == RDB_VERSION_REDIS_7_0
               ? RDB_VERSION_REDIS_7_2
               : RDB_VERSION_REDIS_8_8;
}

static bool
finish_file(struct export *export)
{
    rdb_output_little(&export->out, RDB_OPCODE_END, 1);
    if (!flush(export)) return false;
    rdb_output_header(&export->out, final_version(export));
    return write_at(export, 0) && append_checksum(export);
}

/* ---- keys ---- */

static void
begin_key(struct export *export, const struct rdb_key *key)
{
    struct rdb_output *out = &export->out;

    if (key->db != export->db) {
        rdb_output_little(out, RDB_OPCODE_SELECT, 1);
        rdb_output_length(out, key->db);
        export->db = key->db;
    }
    export->key = *key;
    export->key_at = file_size(export);
    export->head_at = 0;
    if (key->expire_ms != 0) {
        rdb_output_little(out, RDB_OPCODE_EXPIRE_MS, 1);
        rdb_output_little(out, (uint64_t)key->expire_ms, 8);
    }
    rdb_output_little(out, export->writer.type, 1);
    rdb_output_string(out, key->name);
}

static void
discard_key(void *context)
{
    struct export *export = context;

    if (export->is_skipping) return;
    export->flushed = min_u64(export->flushed, export->key_at);
    export->out.buf.used = export->key_at - export->flushed;
}

static bool
write_body(struct export *export, bool is_complete)
{
    bool is_patched = is_complete && export->head_at != 0;

    if (export->head_at == 0) {
        export->head_at = file_size(export);
        rdb_writer_head(&export->writer, !is_complete, &export->out);
    }
    rdb_output_move(&export->out, &export->writer.body);
    if ((is_patched || export->out.buf.used >= BUFFER_BYTES) && !flush(export))
        return false;
    if (!is_patched) return true;
    rdb_writer_head(&export->writer, true, &export->out);
    return write_at(export, export->head_at);
}

static bool
check_target(struct export *export)
{
    return export->refused_keys.total == 0 ||
           failure_set(export->failure, CTL_REFUSED,
                       "some hash fields have expiry times, which need a "
                       "--target of redis-7.4, valkey-9.0 or later");
}

/* Record which servers can read the key that has just been completed. */
static bool
note_version(struct export *export)
{
    int64_t target = export->ctl->target_version;

    if (export->writer.type == RDB_TYPE_STREAM_5) {
        export->has_stream_extras = true;
    } else if (export->key.has_stream_extras) {
        export->lost_stream_extras = true;
    }
    if (export->writer.has_boundary_word) {
        (void)key_report_add(
            &export->boundary_keys, "version-dependent",
            (struct key_name){export->key.db, export->key.name},
            "a stream field or value has 16378, 2097146 or 268435450 bytes");
        return true;
    }
    if (export->key.type == TYPE_STREAM) return true;
    export->version =
        (uint32_t)max_u64(export->version, export->writer.version);
    if (export->writer.version <= RDB_VERSION_REDIS_7_0 || target == 0 ||
        target >= (export->ctl->is_for_valkey ? VALKEY_FIELD_EXPIRY
                                              : REDIS_FIELD_EXPIRY))
        return true;
    (void)key_report_add(&export->refused_keys, "cannot export",
                         (struct key_name){export->key.db, export->key.name},
                         "a hash field has an expiry time");
    return export->refused_keys.total < PRINTED_KEYS_MAX ||
           check_target(export);
}

static bool
write_item(void *context, const struct rdb_item *item)
{
    struct export *export = context;

    if (item->kind == RDB_KEY)
        export->is_skipping =
            item->key.type == TYPE_BLOOM && export->ctl->is_for_valkey;
    if (item->kind == RDB_KEY && export->is_skipping)
        (void)key_report_add(
            &export->skipped_keys, "skipped",
            (struct key_name){item->key.db, item->key.name},
            "Valkey's Bloom filters use another hash function");
    if (export->is_skipping) return true;
    if (!rdb_writer_add(&export->writer, item))
        return failure_no_memory(export->failure);
    if (item->kind == RDB_KEY) begin_key(export, &item->key);
    if (item->kind != RDB_KEY_END)
        return export->writer.body.buf.used < BUFFER_BYTES ||
               write_body(export, false);
    export->tally.keys[export->key.type]++;
    return note_version(export) && write_body(export, true);
}

static bool
write_keys(void *context, const struct key_name *keys, uint32_t count)
{
    struct export *export = context;
    struct fetch fetch = {.server = &export->ring,
                          .visit = write_item,
                          .discard = discard_key,
                          .context = export};

    meter_show(&export->meter, "exporting: %" PRIu64 " keys, %s",
               tally_keys(&export->tally),
               table_size((int64_t)file_size(export)).text);
    return fetch_values(&fetch, keys, count);
}

/* Other servers could not read the indexes, and must not get the users. */
static bool
write_cut_item(void *context, const struct rdb_item *item)
{
    struct export *export = context;

    if (rdb_item_has_indexes(item) && !export->ctl->skips_indexes)
        export->lacks_indexes = true;
    return item->kind == RDB_AUX || write_item(export, item);
}

static bool
write_all_keys(struct export *export)
{
    char path[PATH_MAX];

    if (export->ctl->method == METHOD_SCAN) {
        export->lacks_indexes =
            !export->ctl->skips_indexes && index_copy_may_exist(&export->ring);
        return fetch_scan(&export->ring, write_keys, export);
    }
    (void)snprintf(path, sizeof(path), "%s", export->path);
    return backup_read_keys(export->ctl, dirname(path), write_cut_item, export,
                            export->failure);
}

/* ---- the rest ---- */

static void
write_aux(struct rdb_output *out, struct bytes name, struct bytes value)
{
    rdb_output_little(out, RDB_OPCODE_AUX, 1);
    rdb_output_string(out, name);
    rdb_output_string(out, value);
}

static void
write_header(struct export *export, const redisReply *libraries)
{
    struct rdb_output *out = &export->out;
    char time[NUMBER_INT_ROOM];
    size_t i;

    rdb_output_header(out, export->version);
    write_aux(out, BYTES_LIT("kula-ver"), BYTES_LIT(KULA_VERSION));
    write_aux(out, BYTES_LIT("ctime"),
              bytes_of(time, number_format_int(time, wait_wall_ms() / 1000)));
    for (i = 0; i < value_count(libraries); i++) {
        rdb_output_little(out, RDB_OPCODE_LIBRARY, 1);
        rdb_output_string(out, value_bytes(value_find(value_at(libraries, i),
                                                      "library_code")));
        export->tally.libraries++;
    }
}

static bool
write_preamble(struct export *export)
{
    redisReply *libraries =
        pipeline_try(&export->ring, PIPELINE_ANY_DB,
                     PIPELINE_WORDS(BYTES_LIT("FUNCTION"), BYTES_LIT("LIST"),
                                    BYTES_LIT("WITHCODE")));
    bool is_hidden = false;

    if (value_is_error(libraries, "ERR unknown ")) {
        freeReplyObject(libraries);
        libraries = pipeline_try(
            &export->ring, PIPELINE_ANY_DB,
            PIPELINE_WORDS(BYTES_LIT("KULA.BACKUP"), BYTES_LIT("LIBRARIES")));
        is_hidden = value_is_error(libraries, "");
    }
    if (is_hidden) {
        export->lacks_libraries = libraries_may_exist(&export->ring);
        if (export->lacks_libraries)
            meter_note(
                "FUNCTION is renamed or disabled, so functions are left out");
    } else if (libraries != NULL) {
        (void)pipeline_expect(&export->ring, libraries, REDIS_REPLY_ARRAY);
    }
    write_header(export, libraries);
    freeReplyObject(libraries);
    return export->failure->code == CTL_OK;
}

static bool
has_everything(const struct export *export)
{
    return export->skipped_keys.total == 0 && !export->lacks_libraries &&
           !export->lacks_indexes && !export->lost_stream_extras;
}

static void
report(const struct export *export)
{
    bool is_padded = export->writer.is_padded;
    struct buf out = {0};
    struct json json;

    if (export->ctl->is_json) {
        json_begin(&json, &out, "export");
        json_bool(&json, "ok", has_everything(export));
        json_text(&json, "file", export->path);
        json_int(&json, "bytes", (int64_t) export->flushed);
        json_int(&json, "rdb_version", final_version(export));
        key_report_json(&export->boundary_keys, &json, "version_dependent");
        key_report_json(&export->skipped_keys, &json, "skipped");
        tally_json(&export->tally, &json);
        json_int(&json, "elapsed_ms", meter_elapsed_ms(&export->meter));
        json_finish(&json);
    } else {
        buf_must_printf(&out, "Exported ");
        tally_write(&export->tally, &out);
        buf_must_printf(&out, " to %s: %s, RDB version %u.\n", export->path,
                        table_size((int64_t) export->flushed).text,
                        final_version(export));
    }
    if (export->lacks_indexes)
        meter_note("any search indexes are left out of the file; a backup, or "
                   "an export to a server, has them. " INDEX_COPY_SKIP);
    if (export->version > RDB_VERSION_REDIS_7_0) {
        meter_note(
            "some hash fields have expiry times, so the file needs Kula or %s",
            export->ctl->is_for_valkey
                ? "Valkey 9"
                : "Redis 7.4 or later; for Valkey, use --valkey");
    }
    if (export->tally.keys[TYPE_JSON] + export->tally.keys[TYPE_BLOOM] > 0)
        meter_note("the file has JSON documents or Bloom filters, so it needs "
                   "Kula or a server with those modules");
    if (export->has_stream_extras) {
        meter_note("some streams use XNACK or XADD IDMP, so the file needs "
                   "Kula or Redis 8.8; for other servers, use --target");
    } else if (export->lost_stream_extras) {
        meter_note(LOADER_LOST_EXTRAS);
    }
    if (export->boundary_keys.total > 0) {
        meter_note("warning: Redis 8.8 and Valkey 9.1 changed the encoding of "
                   "these streams. The file is for %s; %s server can crash on "
                   "it. For such a server, export again with --target %s",
                   is_padded ? "earlier versions" : "those versions and later",
                   is_padded ? "a later" : "an earlier",
                   is_padded ? "redis-8.8 or valkey-9.1"
                             : "redis-X.Y or valkey-X.Y");
    }
    ctl_print(&out);
}

static void
release(struct export *export, bool is_published)
{
    if (export->fd >= 0) {
        if (!is_published) (void)unlink(temporary_path);
        (void)close(export->fd);
    }
    pipeline_close(&export->ring);
    rdb_writer_deinit(&export->writer);
    key_report_deinit(&export->boundary_keys);
    key_report_deinit(&export->refused_keys);
    key_report_deinit(&export->skipped_keys);
    buf_deinit(&export->out.buf);
}

static bool
write_any_item(void *context, const struct rdb_item *item)
{
    struct export *export = context;

    if (item->kind != RDB_AUX) return write_item(export, item);
    write_aux(&export->out, item->element.name, item->element.value);
    return true;
}

bool
export_write(const struct ctl *ctl, const char *path,
             struct export_source *source, struct failure *failure)
{
    struct export export = {
        .ctl = ctl,
        .path = path,
        .failure = failure,
        .fd = -1,
        .version = RDB_VERSION_REDIS_7_2,
        .db = UINT64_MAX,
        .writer = {.dialect = RDB_FOR_KULA, .body.compresses = true},
    };
    bool is_ok = create_file(&export) &&
                 pipeline_open_keyless(&export.ring, ctl, failure) &&
                 write_preamble(&export) &&
                 source->produce(source->context, write_any_item, &export) &&
                 finish_file(&export) && publish_file(&export);

    source->tally = export.tally;
    source->lacks_libraries = export.lacks_libraries;
    source->bytes = export.flushed;
    release(&export, is_ok);
    return is_ok;
}

bool
export_write_fd(const struct ctl *ctl, int fd, const redisReply *libraries,
                struct export_source *source, struct failure *failure)
{
    struct export export = {.ctl = ctl,
                            .path = "the temporary file",
                            .failure = failure,
                            .fd = fd,
                            .version = RDB_VERSION_REDIS_7_0,
                            .db = UINT64_MAX};
    bool is_ok;

    rdb_writer_set_target(&export.writer, false, 0);
    write_header(&export, libraries);
    is_ok = source->produce(source->context, write_any_item, &export) &&
            finish_file(&export);
    source->bytes = export.flushed;
    export.fd = -1; /* it stays the caller's */
    release(&export, is_ok);
    return is_ok;
}

/* Return true for an IP address or localhost, with a port. */
static bool
is_surely_server(const char *word)
{
    char host[64];
    struct in6_addr address;
    int end = 0;

    (void)sscanf(word,
                 word[0] == '[' ? "[%63[^]]]:%*[0-9]%n" : "%63[^:]:%*[0-9]%n",
                 host, &end);
    return end > 0 && word[end] == '\0' &&
           (bytes_is_nocase(bytes_str(host), "localhost") ||
            inet_pton(word[0] == '[' ? AF_INET6 : AF_INET, host, &address) ==
                1);
}

int
export_run(struct ctl *ctl)
{
    struct failure failure = {0};
    struct export export = {
        .ctl = ctl,
        .failure = &failure,
        .fd = -1,
        .version = RDB_VERSION_REDIS_7_0,
        .boundary_keys = {.printed_max = PRINTED_KEYS_MAX},
        .db = UINT64_MAX,
    };
    bool is_ok;
    int code;

    if (ctl->word_count < 1 ||
        ctl->word_count > (options_is_address(ctl->words[0]) ? 2 : 1) ||
        (ctl->prunes && !ctl->is_following) || ctl->method == METHOD_PSYNC)
        return ctl_usage(ctl);
    export.path = ctl->words[0];
    if ((ctl->method == METHOD_SCAN || options_is_address(export.path)) &&
        !fetch_check_databases(ctl, &failure))
        return ctl_fail(ctl, failure.code, "%s", failure.text);
    if (options_is_address(export.path) &&
        (strstr(export.path, "://") != NULL || ctl->is_following ||
         ctl->copies_settings || ctl->word_count == 2))
        return import_run_reversed(ctl);
    if (is_surely_server(export.path))
        return ctl_fail(ctl, CTL_USAGE,
                        "write redis://%s for a server, or ./%s for a file",
                        export.path, export.path);
    /* A name such as dump-12:30 looks like an address too. */
    if (options_is_address(export.path))
        meter_note("writing a file named %s; for a server, write redis://%s",
                   export.path, export.path);
    if (ctl->is_following || ctl->copies_settings)
        return ctl_fail(ctl, CTL_USAGE,
                        "--follow and --settings need a redis:// URL");
    rdb_writer_set_target(&export.writer, ctl->is_for_valkey,
                          ctl->target_version);
    meter_init(&export.meter);
    is_ok = create_file(&export) &&
            (ctl->method == METHOD_SCAN
                 ? pipeline_open_ring(&export.ring, ctl, &failure)
                 : pipeline_open_keyless(&export.ring, ctl, &failure)) &&
            write_preamble(&export) && write_all_keys(&export) &&
            check_target(&export) && finish_file(&export) &&
            publish_file(&export);
    meter_clear();
    if (is_ok) report(&export);
    code = has_everything(&export) ? CTL_OK : CTL_NEGATIVE;
    release(&export, is_ok);
    if (!is_ok) return ctl_fail(ctl, failure.code, "%s", failure.text);
    return code;
}
