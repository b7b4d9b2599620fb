/*
 * Keys are written like a client's, so eviction, the commit log and the disk
 * tier work as usual. The marker is empty until the load may have begun a log.
 */
#include "system/server/rdb_load.h"

#include "base/err.h"
#include "base/log_line.h"
#include "base/memory.h"
#include "base/printable.h"
#include "redis/command/server/save.h"
#include "redis/command/server/save_rules.h"
#include "redis/script/scripts.h"
#include "storage/rdb/builder.h"
#include "storage/rdb/reader.h"
#include "storage/store/collections/collection_edit.h"
#include "storage/store/compression/training.h"
#include "system/os/disk/log_disk.h"
#include "system/os/disk/rdb_file.h"
#include "system/os/disk/small_file.h"
#include "system/os/disk/snapshot_dir.h"
#include "system/os/process/clock.h"
#include "system/server/identity.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define MARKER "kula.import"
#define FIRST_START "kula.first-start"

enum { REST_US = 1000, SKIPPED_LINES_MAX = 1000, LOGGED_NAME_BYTES = 200 };

/* ---- deciding ---- */

bool
rdb_load_has_segments(const struct settings *settings, int dir_fd)
{
    char *name = settings_text(settings, SETTING_APPENDDIRNAME);
    int fd = openat(dir_fd, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    struct log_disk_file *files = NULL;
    uint32_t count = 0;
    bool has_any = fd >= 0 && (log_disk_list_at(fd, &files, &count) != ERR_OK ||
                               count > 0);

    if (fd >= 0) (void)close(fd);
    mem_free(files);
    mem_free(name);
    return has_any;
}

/* Return the file's name if it exists, else NULL. */
static char *
find_file(const struct settings *settings, int dir_fd)
{
    char *name = settings_text(settings, SETTING_DBFILENAME);

    if (faccessat(dir_fd, name, F_OK, 0) == 0) return name;
    mem_free(name);
    return NULL;
}

static void
log_denial(const char *name)
{
    log_line(LOG_LEVEL_WARNING,
             "cannot start: Kula must be able to read '%s' and, unless save is "
             "\"\", to write the data directory. Run chown -R %u on that "
             "directory",
             name, (unsigned)geteuid());
}

/* Before Redis 7, the AOF was one file, without a directory or manifest. */
static bool
refuses_aof(const struct settings *settings)
{
    char *dir = settings_text(settings, SETTING_APPENDDIRNAME);
    char *file = settings_text(settings, SETTING_APPENDFILENAME);
    const char *found = access(file, F_OK) == 0 ? file : NULL;
    struct buf manifest = {0};
    bool is_denied;

    buf_must_printf(&manifest, "%s/%s.manifest", dir, file);
    if (access(manifest.data, F_OK) == 0) found = dir;
    is_denied = found == NULL && errno == EACCES;
    if (is_denied) log_denial(dir);
    if (found != NULL)
        log_line(
            LOG_LEVEL_WARNING,
            "cannot start: Redis's data is in '%s', and Kula does not read "
            "AOF files. Start Redis on it. Then either start Kula in an empty "
            "dir and run kula-ctl import HOST:PORT, or stop Redis with "
            "SHUTDOWN SAVE, move '%s' away and start Kula here",
            found, found);
    buf_deinit(&manifest);
    mem_free(file);
    mem_free(dir);
    return found != NULL || is_denied;
}

/* Return true if it is read-only on purpose, not just another user's. */
static bool
is_dir_read_only(void)
{
    struct statvfs mount;
    struct stat dir;

    return access(".", W_OK) != 0 &&
           ((statvfs(".", &mount) == 0 && (mount.f_flag & ST_RDONLY)) ||
            (stat(".", &dir) == 0 && !(dir.st_mode & S_IWUSR)));
}

static bool
refuses_rdb(const struct settings *settings, const char *name)
{
    if (!settings_is_default(settings, SETTING_RING_SEEDS)) {
        log_line(LOG_LEVEL_WARNING,
                 "cannot start: a node with ring-seeds does not load %s. Move "
                 "the file away, start the ring and run kula-ctl import FILE",
                 name);
        return true;
    }
    if (access(name, R_OK) == 0 && is_dir_read_only()) {
        log_line(LOG_LEVEL_WARNING,
                 "The data directory is read-only: each start loads %s again, "
                 "and loses all later writes",
                 name);
        return false;
    }
    if (access(name, R_OK) == 0 &&
        (access(".", W_OK) == 0 || !save_rules_exist(settings)))
        return false;
    log_denial(name);
    return true;
}

/* A restored log or snapshot wins over Redis's files. */
static bool
has_own_data(const struct settings *settings)
{
    struct stat marker;

    return (stat(MARKER, &marker) != 0 || marker.st_size == 0) &&
           (rdb_load_has_segments(settings, AT_FDCWD) ||
            access(SNAPSHOT "/" SNAPSHOT_AUTOLOAD, F_OK) == 0);
}

/* Kula's own exports begin with another field. */
static bool
is_saved_by_redis(const char *name)
{
    int fd = open(name, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    char field[9];
    bool is_read = fd >= 0 && pread(fd, field, 9, 11) == 9;

    if (fd >= 0) (void)close(fd);
    return is_read && (memcmp(field, "redis-ver", 9) == 0 ||
                       memcmp(field, "valkey-ve", 9) == 0);
}

static bool
is_after_first_start(const char *name)
{
    struct stat file, first;

    return stat(FIRST_START, &first) == 0 && stat(name, &file) == 0 &&
           (file.st_mtime != first.st_mtime
                ? file.st_mtime > first.st_mtime
                : file.st_mtim.tv_nsec > first.st_mtim.tv_nsec);
}

/* Both servers may have taken writes, so only the user can choose. */
static bool
refuses_newer_files(const struct settings *settings)
{
    char *rdb = settings_text(settings, SETTING_DBFILENAME);
    char *dir = settings_text(settings, SETTING_APPENDDIRNAME);
    char *aof = settings_text(settings, SETTING_APPENDFILENAME);
    const char *found = is_after_first_start(aof) ? aof : NULL;
    struct buf pattern = {0};
    glob_t parts = {0};

    if (is_after_first_start(rdb) && is_saved_by_redis(rdb)) found = rdb;
    buf_must_printf(&pattern, "%s/%s.*.aof", dir, aof);
    (void)glob(pattern.data, 0, NULL, &parts);
    for (size_t i = 0; i < parts.gl_pathc; i++)
        if (is_after_first_start(parts.gl_pathv[i])) found = pattern.data;
    if (found != NULL)
        log_line(LOG_LEVEL_WARNING,
                 "cannot start: Redis wrote '%s' after Kula first ran here. "
                 "For Redis's keys, start Redis, stop it with SHUTDOWN SAVE, "
                 "and start Kula in a dir that holds only %s. For Kula's "
                 "keys, move '%s' away",
                 found, rdb, found);
    globfree(&parts);
    buf_deinit(&pattern);
    mem_free(aof);
    mem_free(dir);
    mem_free(rdb);
    return found != NULL;
}

static void
touch(const char *name)
{
    int fd = open(name, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);

    if (fd < 0) return;
    (void)futimens(fd, NULL);
    (void)close(fd);
}

int
rdb_load_prepare(struct rdb_load *load, const struct settings *settings)
{
    if (access(IDENTITY_FILE, F_OK) == 0 && access(MARKER, F_OK) != 0) {
        /* A ring's node may hold a file for kula-ctl import. */
        if (settings_is_default(settings, SETTING_RING_SEEDS) &&
            refuses_newer_files(settings))
            return ERR_STATE;
        return ERR_OK;
    }
    load->name = find_file(settings, AT_FDCWD);
    if (!has_own_data(settings) &&
        ((settings_int(settings, SETTING_APPENDONLY) &&
          refuses_aof(settings)) ||
         (load->name != NULL && refuses_rdb(settings, load->name))))
        return ERR_STATE;
    touch(FIRST_START);
    if (access(IDENTITY_FILE, F_OK) == 0) return ERR_OK;
    /* Also without a file: Redis may still hold the port, and save when it
     * stops. In a read-only directory this fails, and every start is the first.
     */
    touch(MARKER);
    return ERR_OK;
}

int
rdb_load_end(const struct rdb_load *load)
{
    if (faccessat(load->dir_fd, MARKER, F_OK, 0) != 0 ||
        (unlinkat(load->dir_fd, MARKER, 0) == 0 && fsync(load->dir_fd) == 0))
        return ERR_OK;
    log_line(LOG_LEVEL_WARNING, "cannot start: cannot remove " MARKER ": %s",
             strerror(errno));
    return ERR_SYSTEM;
}

int
rdb_load_begin(struct rdb_load *load, struct cmd_shared *shared, int dir_fd)
{
    struct stat marker;
    char why[SMALL_FILE_WHY];

    load->shared = shared;
    load->dir_fd = dir_fd;
    if (fstatat(dir_fd, MARKER, &marker, 0) != 0) {
        if (rdb_load_has_segments(shared->settings, dir_fd))
            rdb_load_deinit(load);
        return ERR_OK;
    }
    rdb_load_deinit(load);
    load->name = find_file(shared->settings, dir_fd);
    if (rdb_load_has_segments(shared->settings, dir_fd)) {
        load->has_old_log = marker.st_size > 0;
        if (!load->has_old_log) rdb_load_deinit(load);
    }
    if (load->name == NULL) return ERR_OK;
    if (small_file_save(dir_fd, MARKER, BYTES_LIT("loading\n"), why) == ERR_OK)
        return ERR_OK;
    log_line(LOG_LEVEL_WARNING, "cannot start: %s", why);
    return ERR_SYSTEM;
}

void
rdb_load_deinit(struct rdb_load *load)
{
    mem_free(load->name);
    load->name = NULL;
}

/* ---- renaming the outdated file ---- */

static void
rename_file(int dir_fd, const char *name)
{
    struct buf target = {0};
    struct stat status;
    uint32_t number = 1;

    buf_must_printf(&target, "%s.old", name);
    while (fstatat(dir_fd, target.data, &status, AT_SYMLINK_NOFOLLOW) == 0) {
        target.used = 0;
        buf_must_printf(&target, "%s.old.%u", name, ++number);
    }
    if (renameat(dir_fd, name, dir_fd, target.data) == 0) {
        log_line(LOG_LEVEL_WARNING,
                 "Renamed %s to %s, because Kula does not update it. For "
                 "backups, use kula-ctl backup",
                 name, target.data);
    } else {
        log_line(LOG_LEVEL_WARNING,
                 "Cannot rename %s: %s. Kula does not update it, so a copy of "
                 "it is no backup; use kula-ctl backup",
                 name, strerror(errno));
    }
    buf_deinit(&target);
}

/* dbfilename can name any file, including the node's own. */
static bool
is_rdb(int fd)
{
    char magic[6];

    return pread(fd, magic, sizeof(magic), 0) == sizeof(magic) &&
           (memcmp(magic, "REDIS", 5) == 0 || memcmp(magic, "VALKEY", 6) == 0);
}

void
rdb_load_retire(const struct rdb_load *load)
{
    char *name = settings_text(load->shared->settings, SETTING_DBFILENAME);
    int fd = openat(load->dir_fd, name, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    struct stat status;

    if (fd >= 0 && is_rdb(fd) && fstat(fd, &status) == 0 &&
        status.st_mtim.tv_sec * 1000 + status.st_mtim.tv_nsec / 1000000 <=
            load->shared->facts.start_wall_ms &&
        faccessat(load->dir_fd, MARKER, F_OK, 0) != 0)
        rename_file(load->dir_fd, name);
    if (fd >= 0) (void)close(fd);
    mem_free(name);
}

/* ---- libraries ---- */

/* They precede the keys. rdb_load_run() reports what cannot be read. */
static bool
load_library(void *context, const struct rdb_item *item)
{
    struct reply error;

    if (item->kind != RDB_LIBRARY) return item->kind != RDB_KEY;
    reply_init(&error);
    if (!fcall_preload(context, item->text, &error) && error.out.used > 3) {
        log_line(LOG_LEVEL_WARNING, "Skipped a function library: %.*s",
                 (int)error.out.used - 3, error.out.data + 1);
    }
    reply_deinit(&error);
    return true;
}

void
rdb_load_libraries(const struct rdb_load *load)
{
    struct rdb_file file = {
        .fd = openat(load->dir_fd, load->name, O_RDONLY | O_CLOEXEC)};
    struct rdb_input input = rdb_input_of_source(rdb_file_next, &file);
    struct cmd_env *env = &load->shared->envs[0];

    if (file.fd < 0) return;
    env->wall_ms = (int64_t)(clock_wall_us() / 1000);
    (void)rdb_read_file(&input, load_library, env);
    (void)close(file.fd);
}

/* ---- keys ---- */

struct loading {
    struct rdb_load *load;
    struct store *store;
    struct rdb_file file;
    int64_t wall_ms;
    struct rdb_key key;
    bool is_ignored, has_lost_indexes;
    struct collection_view view;
    struct rdb_builder builder;
    struct collection_edit edit;
    uint64_t loaded, expired, skipped;
    const char *error;
};

static bool
lacks_memory(struct loading *loading)
{
    loading->error = "it does not fit into maxmemory";
    return false;
}

/* Wait until the log has taken the last key, or with `is_final` has synced all.
 */
static bool
wait_for_log(struct loading *loading, bool is_final)
{
    struct rdb_load *load = loading->load;
    struct log *log;

    while ((log = atomic_load(&load->shared->log)) != NULL &&
           !load->is_stopped) {
        if (log_error(log) != 0) {
            loading->error = log_error_text(log);
            return false;
        }
        if (is_final) log_force_sync(log);
        if (log_wants_thread(log)) load->kick(load->self);
        if (is_final
                ? log_is_complete(log) && !load->shared->log_facts.is_partial
                : !log_is_behind(log) && !log_has_missed(log))
            break;
        clock_rest(REST_US);
    }
    return !load->is_stopped;
}

static void
skip(struct loading *loading, const struct rdb_key *key, const char *reason)
{
    char name[LOGGED_NAME_BYTES + 1];

    loading->is_ignored = true;
    if (loading->skipped++ >= SKIPPED_LINES_MAX) return;
    printable_copy(name, sizeof(name), key->name);
    log_line(LOG_LEVEL_WARNING, "Skipped key '%s' in database %" PRIu64 ": %s",
             name, key->db, reason);
}

static void
begin_key(struct loading *loading, const struct rdb_key *key)
{
    uint64_t databases = (uint64_t)settings_int(loading->load->shared->settings,
                                                SETTING_DATABASES);

    loading->key = *key;
    loading->wall_ms = (int64_t)(clock_wall_us() / 1000);
    loading->is_ignored =
        key->expire_ms != 0 && key->expire_ms < loading->wall_ms;
    loading->expired += loading->is_ignored;
    if (!loading->is_ignored && key->db >= min_u64(databases, STORE_DBS))
        skip(loading, key, "there is no such database");
    collection_view_close(&loading->view);
    rdb_builder_deinit(&loading->builder);
    if (key->type != TYPE_STRING) {
        rdb_builder_init(
            &loading->builder,
            collection_view_empty(&loading->view, loading->store, key->type),
            loading->wall_ms);
    }
}

static bool
put_value(struct loading *loading, const struct store_key *key,
          struct bytes text)
{
    int64_t expire_ms = loading->key.expire_ms;
    struct store_write write = {.parts = {text},
                                .part_count = 1,
                                .expire =
                                    expire_ms != 0 ? EXPIRE_AT : EXPIRE_NONE,
                                .expire_ms = expire_ms};
    struct collection *collection;

    if (loading->key.type == TYPE_STRING)
        return store_put(loading->store, key, &write, loading->wall_ms, NULL) ==
               ERR_OK;
    collection = collection_edit_replace(&loading->edit, loading->store, key,
                                         loading->key.type, loading->wall_ms);
    collection_copy(collection, loading->view.collection);
    collection_set_expiry(collection, expire_ms);
    return collection_edit_commit(&loading->edit, loading->store);
}

/* `text` is the value if the key is a string. */
static bool
store_loaded(struct loading *loading, struct bytes text)
{
    struct store_key key =
        store_key(loading->store, (uint32_t)loading->key.db, loading->key.name);
    bool is_stored;

    /* Otherwise the keys can fill the memory before their dictionary exists. */
    while (training_is_pending(loading->store) && !loading->load->is_stopped)
        clock_rest(REST_US);
    if (!wait_for_log(loading, false)) return false;
    if (store_make_room(loading->store, key.name.size + text.size,
                        loading->wall_ms) != ERR_OK)
        return lacks_memory(loading);
    store_lock(loading->store, key.slot);
    is_stored = put_value(loading, &key, text);
    store_unlock(loading->store, key.slot);
    atomic_store(&loading->load->shared->loading.frames, ++loading->loaded);
    return is_stored || lacks_memory(loading);
}

static bool
load_part(struct loading *loading, const struct rdb_item *item)
{
    if (item->kind == RDB_STRING) return store_loaded(loading, item->text);
    if (loading->key.type == TYPE_STRING) return true;
    if (item->kind == RDB_KEY_END &&
        collection_count(loading->view.collection) > 0)
        return store_loaded(loading, BYTES_LIT(""));
    if (item->kind == RDB_KEY_END) loading->expired++;
    if (rdb_builder_add(&loading->builder, item)) return true;
    if (loading->builder.error == NULL) return lacks_memory(loading);
    skip(loading, &loading->key, loading->builder.error);
    return true;
}

static bool
load_item(void *context, const struct rdb_item *item)
{
    struct loading *loading = context;

    if (item->kind == RDB_KEY) {
        begin_key(loading, &item->key);
    } else if (rdb_item_has_indexes(item)) {
        if (!loading->has_lost_indexes)
            log_line(LOG_LEVEL_WARNING,
                     "Skipped the file's search indexes; create "
                     "them again with FT.CREATE. " RDB_INDEX_MARKS);
        loading->has_lost_indexes = true;
    } else if (item->kind == RDB_SKIPPED) {
        if (item->skipped.key != NULL)
            skip(loading, item->skipped.key, item->skipped.what);
    } else if (item->kind != RDB_AUX && item->kind != RDB_LIBRARY &&
               !loading->is_ignored) {
        return load_part(loading, item);
    }
    return true;
}

static struct bytes
next_chunk(void *self)
{
    struct loading *loading = self;

    atomic_store(&loading->load->shared->loading.loaded_bytes,
                 loading->file.offset);
    return loading->load->is_stopped ? BYTES_LIT("")
                                     : rdb_file_next(&loading->file);
}

static void
report(const struct loading *loading, int64_t took_ms)
{
    const struct rdb_load *load = loading->load;
    struct store_stats stats;

    store_stats(loading->store, &stats);
    log_line(loading->skipped + stats.evicted > 0 ? LOG_LEVEL_WARNING
                                                  : LOG_LEVEL_NOTICE,
             "Loaded %" PRIu64 " keys from Redis's %s in %.3f seconds; %" PRIu64
             " had expired, %" PRIu64 " were skipped, %" PRIu64 " were evicted",
             loading->loaded, load->name, (double)took_ms / 1000,
             loading->expired, loading->skipped, stats.evicted);
}

static void
read_file(struct loading *loading, struct rdb_input *input)
{
    struct rdb_load *load = loading->load;
    struct load_facts *facts = &load->shared->loading;
    struct stat status;

    loading->file.fd = openat(load->dir_fd, load->name, O_RDONLY | O_CLOEXEC);
    if (loading->file.fd < 0) {
        loading->error = strerror(errno);
        return;
    }
    if (fstat(loading->file.fd, &status) == 0)
        atomic_store(&facts->total_bytes, (uint64_t)status.st_size);
    atomic_store(&facts->start_wall_s, (int64_t)(clock_wall_us() / 1000000));
    if (rdb_read_whole_file(input, load_item, loading))
        (void)wait_for_log(loading, true);
    if (loading->file.error != 0)
        loading->error = strerror(loading->file.error);
    if (loading->error == NULL && !rdb_input_is_ok(input))
        loading->error = input->error;
    (void)close(loading->file.fd);
}

/* The file is not loaded again. Redis would load it even with save "", so a
 * snapshot takes its place. */
static void
save_loaded(struct loading *loading)
{
    const struct rdb_load *load = loading->load;
    const struct settings *settings = load->shared->settings;

    if (load->lacks_links && save_rules_exist(settings) &&
        settings_int(settings, SETTING_APPENDONLY) == 0)
        loading->error = "its keys cannot be saved; a snapshot needs hard "
                         "links, so set appendonly yes";
    if (load->is_stopped || !save_rules_can_apply(load->shared)) return;
    (void)save_schedule(load->shared, clock_mono_ms());
    while (save_state(load->shared) != SAVE_NONE && !load->is_stopped)
        clock_rest(REST_US);
    if (save_rules_have_failed(load->shared))
        loading->error = "its keys cannot be saved; a snapshot needs free disk "
                         "space";
}

int
rdb_load_run(struct rdb_load *load)
{
    struct loading loading = {.load = load, .store = load->shared->store};
    struct rdb_input input = rdb_input_of_source(next_chunk, &loading);
    int64_t start_ms = clock_mono_ms();

    read_file(&loading, &input);
    collection_view_close(&loading.view);
    rdb_builder_deinit(&loading.builder);
    collection_edit_deinit(&loading.edit);
    if (loading.error == NULL) save_loaded(&loading);
    if (load->is_stopped) return ERR_STATE;
    if (loading.error != NULL) {
        log_line(LOG_LEVEL_WARNING,
                 "Cannot load %s: %s. The next start tries again; move the "
                 "file away to do without it",
                 load->name, loading.error);
        return ERR_SYSTEM;
    }
    report(&loading, clock_mono_ms() - start_ms);
    if (rdb_load_end(load) != ERR_OK) return ERR_SYSTEM;
    rename_file(load->dir_fd, load->name);
    return ERR_OK;
}
