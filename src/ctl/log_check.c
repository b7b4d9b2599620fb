/*
 * log check: what files of a log hold, and what of them is damaged. Needs no
 * server and changes nothing. A file is read as a whole, one after the other.
 */
#include "ctl/json.h"
#include "ctl/segment.h"
#include "ctl/table.h"

#include "base/memory.h"
#include "ctl/ctl.h"
#include "system/os/disk/log_disk.h"
#include "system/os/disk/log_manifest.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

enum {
    READ_BYTES = 1024 * 1024,
    PAGE_BYTES = 4096, /* what the disk can't read is left out by pages */
    PRINT_BYTES = 64 * 1024,
};

struct file {
    char *path;     /* owned */
    uint64_t id;    /* by its name; 0: that says nothing */
    bool is_listed; /* found in a directory: it may be gone by now */
    uint64_t size;
    uint64_t unreadable; /* bytes */
    struct segment segment;
};

/* A file that the manifest check found wrong. */
struct loss {
    char *path; /* owned */
    const char *state, *effect;
};

struct check {
    struct ctl *ctl;
    struct file *files; /* owned */
    uint32_t count;
    struct loss *losses; /* owned */
    uint32_t loss_count;
    struct key_set keys; /* of all */
    uint64_t senseless;
    uint64_t damages;
    struct buf listed; /* --keys */
    struct json json;  /* writes there */
};

/* ---- which files ---- */

/* 0: the file is not a segment. */
static uint64_t
id_of(const char *path)
{
    const char *slash = strrchr(path, '/');

    return log_disk_id(slash != NULL ? slash + 1 : path);
}

static void
add_file(struct check *check, const char *folder, const char *name)
{
    struct buf path = {0};

    if (folder != NULL) buf_must_printf(&path, "%s/", folder);
    buf_must_printf(&path, "%s", name);
    check->files =
        mem_must_array(check->files, check->count + 1, sizeof(*check->files));
    check->files[check->count++] =
        (struct file){.path = mem_must_text(path.data, path.used),
                      .id = id_of(name),
                      .is_listed = folder != NULL};
    buf_deinit(&path);
}

static int
by_id(const void *left, const void *right)
{
    const struct file *a = left, *b = right;

    return a->id < b->id ? -1 : a->id > b->id;
}

static void
add_loss(struct check *check, const char *folder, const char *name,
         const char *state, const char *effect)
{
    struct buf path = {0};

    buf_must_printf(&path, "%s/%s", folder, name);
    check->losses = mem_must_array(check->losses, check->loss_count + 1,
                                   sizeof(*check->losses));
    check->losses[check->loss_count++] =
        (struct loss){mem_must_text(path.data, path.used), state, effect};
    check->damages++;
    buf_deinit(&path);
}

static void
find_losses(struct check *check, const char *folder, int dir_fd)
{
    char name[LOG_DISK_NAME_ROOM];
    struct manifest manifest;
    uint32_t i;

    if (!log_manifest_check(dir_fd, &manifest))
        add_loss(check, folder, LOG_MANIFEST_FILE, "unreadable",
                 "missing segments cannot be detected");
    for (i = 0; i < manifest.count; i++) {
        const struct manifest_entry *entry = &manifest.entries[i];

        if (entry->state == MANIFEST_PRESENT) continue;
        log_disk_name(entry->id, name);
        add_loss(check, folder, name, manifest_state_name(entry->state),
                 "writes and deletions are lost");
    }
    manifest_deinit(&manifest);
}

static int
add_folder(struct check *check, const char *name)
{
    uint32_t before = check->count, losses = check->loss_count;
    const struct dirent *entry;
    DIR *dir = opendir(name);

    if (dir == NULL)
        return ctl_fail(check->ctl, CTL_NO_FILE, "%s: %s", name,
                        strerror(errno));
    while ((entry = readdir(dir)) != NULL) {
        if (id_of(entry->d_name) != 0) add_file(check, name, entry->d_name);
    }
    find_losses(check, name, dirfd(dir));
    (void)closedir(dir);
    if (check->count == before && check->loss_count > losses) return CTL_OK;
    if (check->count == before)
        return ctl_fail(check->ctl, CTL_NO_FILE,
                        "%s: no log segments found; name a node's "
                        "appendonlydir or snapshot directory",
                        name);
    qsort(check->files + before, check->count - before, sizeof(*check->files),
          by_id);
    return CTL_OK;
}

static int
find_files(struct check *check)
{
    const struct ctl *ctl = check->ctl;
    uint32_t i;

    for (i = 1; i < ctl->word_count; i++) {
        struct stat status;
        int code = CTL_OK;

        if (stat(ctl->words[i], &status) < 0)
            return ctl_fail(ctl, CTL_NO_FILE, "%s: %s", ctl->words[i],
                            strerror(errno));
        if (S_ISDIR(status.st_mode)) {
            code = add_folder(check, ctl->words[i]);
        } else {
            add_file(check, NULL, ctl->words[i]);
        }
        if (code != CTL_OK) return code;
    }
    return CTL_OK;
}

/* ---- reading ---- */

/* What can't be read is zeros: damage, as a start would see it. */
static void
read_bytes(struct file *file, int fd, char *out)
{
    uint64_t at = 0;

    while (at < file->size) {
        uint64_t size = min_u64(file->size - at, READ_BYTES);
        ssize_t got = pread(fd, out + at, size, (off_t)at);

        if (got < 0 && errno == EINTR) continue;
        if (got < 0) { /* page by page */
            size = min_u64(size, PAGE_BYTES - at % PAGE_BYTES);
            got = pread(fd, out + at, size, (off_t)at);
        }
        if (got < 0) {
            memset(out + at, 0, size);
            file->unreadable += size;
            got = (ssize_t)size;
        }
        if (got == 0) file->size = at; /* it was cut meanwhile */
        at += (uint64_t)got;
    }
}

static void
list_key(void *self, uint32_t db, struct bytes key)
{
    struct check *check = self;

    if (check->ctl->is_json) {
        json_open(&check->json, NULL, '{');
        json_int(&check->json, "db", db);
        json_bytes(&check->json, "key", key);
        json_close(&check->json, '}');
        return;
    }
    buf_must_printf(&check->listed, "%u ", db);
    segment_put_key(&check->listed, key, SIZE_MAX);
    buf_must_add(&check->listed, "\n", 1);
    if (check->listed.used > PRINT_BYTES) ctl_print(&check->listed);
}

static int
read_file(struct check *check, struct file *file)
{
    const struct segment_look look = {
        .all = &check->keys,
        .key = check->ctl->wants_keys ? list_key : NULL,
        .self = check,
    };
    int fd = open(file->path, O_RDONLY | O_CLOEXEC);
    struct stat status;
    char *bytes;

    if (fd < 0 || fstat(fd, &status) < 0) {
        int code = ctl_fail(check->ctl, CTL_NO_FILE, "%s: %s", file->path,
                            strerror(errno));

        if (fd >= 0) (void)close(fd);
        return code;
    }
    file->size = (uint64_t)status.st_size;
    bytes = mem_must(file->size + 1);
    read_bytes(file, fd, bytes);
    (void)close(fd);
    segment_read(&file->segment, bytes_of(bytes, file->size), &look);
    mem_free(bytes);
    return CTL_OK;
}

static bool
is_damaged(const struct file *file)
{
    return file->segment.damage_count > 0 || file->unreadable > 0 ||
           file->segment.kind == SEGMENT_STRANGE;
}

/* A log that is in use loses its oldest files at any time. */
static bool
is_gone(const struct file *file)
{
    return file->is_listed && access(file->path, F_OK) < 0 && errno == ENOENT;
}

static int
read_files(struct check *check)
{
    uint32_t kept = 0, i;
    int code = CTL_OK;

    for (i = 0; i < check->count; i++) {
        struct file *file = &check->files[kept];

        if (i != kept) *file = check->files[i];
        if (code == CTL_OK && is_gone(file)) {
            mem_free(file->path);
            continue;
        }
        kept++;
        if (code != CTL_OK) continue;
        code = read_file(check, file);
        check->senseless += file->segment.senseless;
        check->damages += is_damaged(file);
    }
    check->count = kept;
    return code;
}

/* ---- what is told ---- */

static struct table_text
text_of(struct stamp stamp)
{
    struct table_text out = {"-"};
    time_t at_s = (time_t)(stamp_wall_ms(stamp) / 1000);
    struct tm civil;

    if (stamp.bits != 0 && gmtime_r(&at_s, &civil) != NULL)
        (void)strftime(out.text, sizeof(out.text), "%Y-%m-%dT%H:%M:%SZ",
                       &civil);
    return out;
}

static const char *const segment_words[] = {
    [SEGMENT_USED] = "used",
    [SEGMENT_UNUSED] = "unused",
    [SEGMENT_HEADLESS] = "headless",
    [SEGMENT_STRANGE] = "strange",
};

static const struct {
    const char *word, *text;
} damage_words[] = {
    [DAMAGE_HEAD] = {"head", "are damaged; no data is lost"},
    [DAMAGE_ENTRIES] = {"entries", "are damaged and their changes are lost"},
    [DAMAGE_END] = {"end", "are damaged or incompletely written"},
    [DAMAGE_FOOTER] = {"footer", "are damaged; no data is lost"},
};

static void
json_segment(struct json *json, const struct file *file)
{
    const struct segment *segment = &file->segment;
    uint32_t i;

    json_text(json, "file", file->path);
    json_text(json, "state", segment_words[segment->kind]);
    if (segment->why != NULL) json_text(json, "why", segment->why);
    json_int(json, "number", (int64_t)(file->id != 0 ? file->id : segment->id));
    json_int(json, "version", segment->version);
    json_int(json, "file_bytes", (int64_t)file->size);
    json_int(json, "bytes", (int64_t)segment->bytes);
    json_int(json, "unreadable_bytes", (int64_t)file->unreadable);
    json_bool(json, "ended", segment->is_ended);
    json_int(json, "frames", (int64_t)segment->frames);
    json_int(json, "senseless", (int64_t)segment->senseless);
    json_open(json, "kinds", '{');
    for (i = 0; i < JOURNAL_KINDS; i++) {
        if (journal_kind_name(i) != NULL)
            json_int(json, journal_kind_name(i), (int64_t)segment->said[i]);
    }
    json_close(json, '}');
    json_int(json, "keys", (int64_t)segment->keys);
    json_open(json, "databases", '[');
    for (i = 0; i < STORE_DBS; i++) {
        if (segment->databases[i]) json_int(json, NULL, i);
    }
    json_close(json, ']');
    json_text(json, "oldest", text_of(segment->oldest).text);
    json_text(json, "newest", text_of(segment->newest).text);
}

static void
json_damages(struct json *json, const struct segment *segment)
{
    uint32_t i;

    json_open(json, "damages", '[');
    for (i = 0; i < segment->damage_count; i++) {
        const struct damage *damage = &segment->damages[i];

        json_open(json, NULL, '{');
        json_int(json, "at", (int64_t)damage->at);
        json_int(json, "bytes", (int64_t)damage->bytes);
        json_text(json, "kind", damage_words[damage->kind].word);
        json_text(json, "known", damage->known);
        json_close(json, '}');
    }
    json_close(json, ']');
}

static void
write_json(const struct check *check, struct buf *out)
{
    struct json json;
    uint32_t i;

    json_begin(&json, out, "log");
    json_bool(&json, "ok", check->damages == 0 && check->senseless == 0);
    json_int(&json, "keys", (int64_t)check->keys.count);
    json_open(&json, "segments", '[');
    for (i = 0; i < check->count; i++) {
        json_open(&json, NULL, '{');
        json_segment(&json, &check->files[i]);
        json_damages(&json, &check->files[i].segment);
        json_close(&json, '}');
    }
    json_close(&json, ']');
    json_open(&json, "lost", '[');
    for (i = 0; i < check->loss_count; i++) {
        json_open(&json, NULL, '{');
        json_text(&json, "file", check->losses[i].path);
        json_text(&json, "state", check->losses[i].state);
        json_close(&json, '}');
    }
    json_close(&json, ']');
    if (check->ctl->wants_keys) {
        json_open(&json, "key_list", '[');
        buf_must_add(out, check->listed.data, check->listed.used);
        json_close(&json, ']');
    }
    json_finish(&json);
}

/* What is wrong, a line each. */
static void
put_damages(const struct file *file, struct buf *out)
{
    const struct segment *segment = &file->segment;
    uint32_t i;

    if (segment->kind == SEGMENT_STRANGE)
        buf_must_printf(out, "%s: %s\n", file->path, segment->why);
    if (file->unreadable > 0)
        buf_must_printf(out, "%s: the disk can't read %" PRIu64 " bytes\n",
                        file->path, file->unreadable);
    for (i = 0; i < segment->damage_count; i++) {
        const struct damage *damage = &segment->damages[i];

        buf_must_printf(out, "%s: %" PRIu64 " bytes at %" PRIu64 " %s%s%s\n",
                        file->path, damage->bytes, damage->at,
                        damage_words[damage->kind].text,
                        damage->known[0] != '\0' ? ": " : "", damage->known);
    }
    if (segment->senseless > 0)
        buf_must_printf(out,
                        "%s: %" PRIu64 " entries have valid checksums, but "
                        "this version cannot decode them\n",
                        file->path, segment->senseless);
}

static void
put_problems(const struct check *check, struct buf *out)
{
    uint32_t i;

    for (i = 0; i < check->loss_count; i++) {
        const struct loss *loss = &check->losses[i];

        buf_must_printf(out, "%s is %s: %s\n", loss->path, loss->state,
                        loss->effect);
    }
    for (i = 0; i < check->count; i++)
        put_damages(&check->files[i], out);
}

static void
put_databases(struct table *table, const bool databases[STORE_DBS])
{
    struct buf text = {0};
    uint32_t i;

    for (i = 0; i < STORE_DBS; i++) {
        if (databases[i])
            buf_must_printf(&text, "%s%u", text.used > 0 ? "," : "", i);
    }
    table_put(table, TABLE_PLAIN, "%.*s", text.used > 0 ? (int)text.used : 1,
              text.used > 0 ? text.data : "-");
    buf_deinit(&text);
}

static void
put_row(const struct file *file, struct table *table)
{
    const struct segment *segment = &file->segment;
    uint64_t id = file->id != 0 ? file->id : segment->id;

    table_put(table, TABLE_PLAIN, "%" PRIu64, id);
    table_put(table, TABLE_PLAIN, "%u", segment->version);
    table_put(table, TABLE_PLAIN, "%s",
              table_size((int64_t)segment->bytes).text);
    table_put(table, TABLE_PLAIN, "%" PRIu64, segment->frames);
    table_put(table, TABLE_PLAIN, "%" PRIu64, segment->keys);
    put_databases(table, segment->databases);
    table_put(table, TABLE_PLAIN, "%s", text_of(segment->oldest).text);
    table_put(table, TABLE_PLAIN, "%s", text_of(segment->newest).text);
    if (is_damaged(file)) {
        table_put(table, TABLE_BAD, "damaged");
    } else if (segment->kind == SEGMENT_UNUSED) {
        table_put(table, TABLE_DIM, "unused");
    } else {
        table_put(table, TABLE_GOOD, segment->is_ended ? "ended" : "open");
    }
}

static void
write_kinds(const struct check *check, struct buf *out)
{
    const char *lead = "entries: ";
    uint32_t kind, i;

    for (kind = 0; kind < JOURNAL_KINDS; kind++) {
        uint64_t count = 0;

        if (journal_kind_name(kind) == NULL) continue;
        for (i = 0; i < check->count; i++)
            count += check->files[i].segment.said[kind];
        if (count == 0) continue;
        buf_must_printf(out, "%s%" PRIu64 " %s", lead, count,
                        journal_kind_name(kind));
        lead = ", ";
    }
    if (lead[0] == ',') buf_must_add(out, "\n", 1);
}

static void
write_text(const struct check *check, struct buf *out)
{
    static const char *const heads[] = {">SEGMENT", ">VERSION", ">SIZE",
                                        ">FRAMES",  ">KEYS",    "DATABASES",
                                        "OLDEST",   "NEWEST",   "STATE"};
    struct table table;
    uint64_t bytes = 0;
    uint32_t i;

    for (i = 0; i < check->count; i++)
        bytes += check->files[i].segment.bytes;
    buf_must_printf(out, "%s: %u segments, %s, %zu keys\n",
                    check->damages > 0 ? "DAMAGED" : "WHOLE", check->count,
                    table_size((int64_t)bytes).text, check->keys.count);
    write_kinds(check, out);
    put_problems(check, out);
    buf_must_add(out, "\n", 1);
    table_init(&table, heads, ARRAY_LEN(heads), check->ctl->has_color);
    for (i = 0; i < check->count; i++)
        put_row(&check->files[i], &table);
    table_write(&table, out);
    table_discard(&table);
}

/* With --keys only these go to standard output. */
static void
tell(struct check *check)
{
    struct buf out = {0};

    if (check->ctl->is_json) {
        write_json(check, &out);
        ctl_print(&out);
    } else if (!check->ctl->wants_keys) {
        write_text(check, &out);
        ctl_print(&out);
    } else {
        ctl_print(&check->listed);
        put_problems(check, &out);
        if (out.used > 0) (void)fwrite(out.data, 1, out.used, stderr);
        buf_deinit(&out);
    }
}

int
log_run(struct ctl *ctl)
{
    struct check check = {.ctl = ctl};
    uint32_t i;
    int code;

    if (ctl->word_count < 2 || strcmp(ctl->words[0], "check") != 0)
        return ctl_fail(ctl, CTL_USAGE, "usage: log check FILE|DIR ...");
    check.json = (struct json){.out = &check.listed};
    code = find_files(&check);
    if (code == CTL_OK) code = read_files(&check);
    if (code == CTL_OK) {
        tell(&check);
        if (check.senseless > 0) code = CTL_NEGATIVE;
        if (check.damages > 0) code = CTL_DAMAGED;
    }
    for (i = 0; i < check.count; i++) {
        segment_deinit(&check.files[i].segment);
        mem_free(check.files[i].path);
    }
    mem_free(check.files);
    for (i = 0; i < check.loss_count; i++)
        mem_free(check.losses[i].path);
    mem_free(check.losses);
    key_set_deinit(&check.keys);
    buf_deinit(&check.listed);
    return code;
}
