#include "system/server/upgrade/upgrade.h"

#include "base/err.h"
#include "base/log_line.h"
#include "base/memory.h"
#include "cluster/member/layout.h"
#include "node/services/settings/floor.h"
#include "node/storage/log.h"
#include "system/os/disk/log_disk.h"
#include "system/os/disk/small_file.h"
#include "system/server/ring_setup.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

/* Its text is LOAD_LOG or nothing. */
#define MARKER "kula.upgrade"
#define LOAD_LOG "load the commit log\n"

enum { ORDERED_VERSION = 4 }; /* of the first kula.node with an ordered log */

static int
refuse(const char *why)
{
    log_line(LOG_LEVEL_WARNING, "cannot start: %s", why);
    return ERR_STATE;
}

/* ---- What the old release has left ---- */

/* A file that cannot be read is empty here; ring_setup reports it later. */
static struct buf
read_file(enum node_file file)
{
    char why[SMALL_FILE_WHY];
    struct buf text = {0};

    if (small_file_load(AT_FDCWD, ring_setup_file_name(file),
                        RING_SETUP_MEMBERS_MAX, &text, why) != ERR_OK)
        text.used = 0;
    return text;
}

static void
ignore_line(void *self, const char *line)
{
    (void)self;
    (void)line;
}

/* The table is never ticked, so it neither sends nor saves. With incarnation 0,
 * its own one follows that of the last run. ring_setup reports errors in these
 * settings. */
static struct members *
read_members(const struct settings *settings, const struct identity *identity)
{
    static const struct member_effects effects = {.log = ignore_line};
    struct member_config *config = mem_must_zero(sizeof(*config));
    struct buf saved = read_file(NODE_FILE_MEMBERS), text = {0};
    struct members *members = NULL;

    (void)ring_setup_location(&config->facts, settings);
    config->slot_count = SLOT_COUNT;
    config->vnodes = (uint32_t)settings_int(settings, SETTING_VNODES);
    config->node_timeout_ms = settings_int(settings, SETTING_NODE_TIMEOUT_MS);
    settings_show(settings, SETTING_REPLICAS, &text);
    if (ring_replicas_parse(buf_bytes(&text), &config->replicas) != ERR_OK)
        config->replicas = (struct ring_replicas){.count = 1};
    memcpy(config->self.bytes, identity->node_id, NODE_ID_BYTES);
    config->saved = buf_bytes(&saved);
    if (members_saved_is_whole(config->saved))
        members = members_new(config, &effects, 0, 0);
    buf_deinit(&text);
    buf_deinit(&saved);
    mem_free(config);
    return members;
}

/* The record of a stop is: u64 ceiling, u64 and u64 hashes, and a bit for each
 * slot that had all writes. A later run would have raised the ceiling. */
static bool
has_stopped_healthy(const struct members *members)
{
    enum { CEILING_BYTES = 8, HEAD_BYTES = 24 };
    struct ring_map *map =
        members_map(members, members_shape(members).replicas);
    struct buf ceiling = read_file(NODE_FILE_CEILING);
    struct buf record = read_file(NODE_FILE_STOPPED);
    bool is_healthy = map != NULL && ceiling.used == CEILING_BYTES &&
                      record.used == HEAD_BYTES + SLOT_COUNT / 8 &&
                      memcmp(ceiling.data, record.data, CEILING_BYTES) == 0;

    for (uint32_t slot = 0; is_healthy && slot < SLOT_COUNT; slot++) {
        const struct ring_list *list = ring_map_list(map, slot);

        is_healthy =
            list->pending == RING_NOBODY &&
            (!ring_list_owns(list, members_self_number(members)) ||
             ((uint8_t)record.data[HEAD_BYTES + slot / 8] >> slot % 8 & 1));
    }
    ring_map_free(map);
    buf_deinit(&ceiling);
    buf_deinit(&record);
    return is_healthy;
}

/* A run with appendonly no leaves an earlier run's log as it is, and that one
 * must not be loaded unasked. */
static bool
was_log_kept_since(const struct settings *settings, uint64_t wall_ms)
{
    char *directory = settings_text(settings, SETTING_APPENDDIRNAME);
    int fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    struct log_disk_file *files = NULL;
    bool is_fresh = false;
    uint32_t count = 0;

    mem_free(directory);
    if (fd < 0) return false;
    if (faccessat(fd, "kept", F_OK, 0) != 0 ||
        log_disk_list_at(fd, &files, &count) != ERR_OK)
        count = 0;
    for (uint32_t i = 0; i < count && !is_fresh; i++) {
        char name[LOG_DISK_NAME_ROOM];
        struct stat status;

        log_disk_name(files[i].id, name);
        is_fresh = fstatat(fd, name, &status, 0) == 0 &&
                   (uint64_t)status.st_mtim.tv_sec * 1000 +
                           (uint64_t)status.st_mtim.tv_nsec / 1000000 >=
                       wall_ms;
    }
    mem_free(files);
    (void)close(fd);
    return is_fresh;
}

static void
survey(struct upgrade *upgrade, const struct settings *settings,
       const struct identity *identity)
{
    struct members *members = read_members(settings, identity);

    if (members == NULL) return;
    if (identity->version < ORDERED_VERSION) {
        upgrade->is_pending = true;
        upgrade->is_unhealthy =
            members_count(members) > 1 && !has_stopped_healthy(members);
    }
    /* An incarnation is the wall time at which a run began. */
    upgrade->last_run_ms = members_life(members).began;
    upgrade->has_fresh_log = was_log_kept_since(settings, upgrade->last_run_ms);
    members_free(members);
}

/* ---- Steps 1 and 2 ---- */

static int
convert(const struct upgrade *upgrade, const struct settings *settings,
        struct identity *identity)
{
    char why[SMALL_FILE_WHY];

    if (upgrade->is_pending) {
        if (small_file_save(upgrade->dir_fd, MARKER,
                            bytes_str(upgrade->has_fresh_log ? LOAD_LOG : ""),
                            why) != ERR_OK)
            return refuse(why);
        /* Its format has changed. */
        (void)unlinkat(upgrade->dir_fd, ring_setup_file_name(NODE_FILE_STOPPED),
                       0);
    }
    if (upgrade->is_unhealthy &&
        (upgrade->has_fresh_log || settings_int(settings, SETTING_APPENDONLY)))
        log_line(LOG_LEVEL_WARNING,
                 "upgrade: this node has no record that the old ring stopped "
                 "healthy. The copies are merged, so a deleted key may return "
                 "if one owner missed the deletion");
    return identity_set_version(identity, ORDERED_VERSION, why) == ERR_OK
               ? ERR_OK
               : refuse(why);
}

static int
resume(struct upgrade *upgrade, struct settings *settings)
{
    char why[SMALL_FILE_WHY];
    struct buf text = {0};
    int err =
        small_file_load(upgrade->dir_fd, MARKER, sizeof(LOAD_LOG), &text, why);
    bool loads_log = text.used > 0;

    buf_deinit(&text);
    upgrade->is_pending = err == ERR_OK;
    if (err != ERR_OK) return err == ERR_UNKNOWN ? ERR_OK : refuse(why);
    log_line(LOG_LEVEL_NOTICE,
             "upgrade: converting a data directory of Kula 0.1");
    if (!loads_log || settings_int(settings, SETTING_APPENDONLY) != 0)
        return ERR_OK;
    log_line(LOG_LEVEL_WARNING,
             "upgrade: appendonly is on for this run, to load the commit log "
             "of the old release");
    return settings_compute(settings, SETTING_APPENDONLY, BYTES_LIT("yes"));
}

int
upgrade_begin(struct upgrade *upgrade, struct settings *settings,
              struct identity *identity, struct node_ring *ring)
{
    int err = ERR_OK;

    upgrade->dir_fd = identity->dir_fd;
    if (identity->version < ORDERED_VERSION ||
        settings_int(settings, SETTING_APPENDONLY) == 0)
        survey(upgrade, settings, identity);
    if (identity->version < ORDERED_VERSION) {
        err = convert(upgrade, settings, identity);
        ring->stopped = bytes_of(NULL, 0);
    }
    if (err == ERR_OK) err = resume(upgrade, settings);
    ring->joins_copies = upgrade->is_pending;
    return err;
}

/* ---- Step 3 ---- */

static void
finish_conversion(struct upgrade *upgrade, struct node *node)
{
    struct log *log = atomic_load(&node_shared(node)->log);

    if (!upgrade->is_pending) return;
    if (!upgrade->is_joined) {
        if (!node_has_joined_copies(node)) return;
        upgrade->is_joined = true;
        upgrade->joined_at = log != NULL ? log_position(log) : 0;
        if (log != NULL) log_force_sync(log);
    }
    if (log != NULL && log_synced(log) < upgrade->joined_at) return;
    upgrade->is_pending = false;
    if (unlinkat(upgrade->dir_fd, MARKER, 0) == 0 &&
        fsync(upgrade->dir_fd) == 0) {
        log_line(LOG_LEVEL_NOTICE, "upgrade: finished on this node");
    } else {
        log_line(LOG_LEVEL_WARNING,
                 "upgrade: finished, but cannot remove " MARKER
                 ": %s; remove it before the next start",
                 strerror(errno));
    }
}

bool
upgrade_tick(struct upgrade *upgrade, struct node *node)
{
    const char *old_peer =
        node_has_ring(node) ? floor_old_peer(node_ring(node)) : NULL;

    finish_conversion(upgrade, node);
    if (old_peer == NULL) return true;
    log_line(LOG_LEVEL_WARNING,
             "cannot start: the node at %s runs a release before 1.0. Stop "
             "using this release here, and upgrade the ring to 1.0 first",
             old_peer);
    return false;
}
