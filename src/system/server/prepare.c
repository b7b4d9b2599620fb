#include "system/server/prepare.h"

#include "base/err.h"
#include "base/log_line.h"
#include "base/memory.h"
#include "config/choices.h"
#include "storage/log/log.h"
#include "system/admin/http.h"
#include "system/os/disk/log_file.h"
#include "system/os/disk/log_reads.h"
#include "system/os/net/listeners.h"
#include "system/os/process/process.h"

#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum {
    RESERVED_FILES = 32,    /* log, listeners and the like */
    WORKER_FILES = 8,       /* epoll, io_uring, inbox and runner, of each */
    LINK_FILES = 1024,      /* to other nodes; of few a quarter */
    HANDSHAKE_FILES = 1024, /* unfinished TLS handshakes; of few an eighth */
    SEGMENT_FILES_MOST = 256 * 1024, /* of a disk tier: 16 TB */
    MEMORY_SHARE_PERCENT = 80,
    MAPPED_SEGMENTS = 5, /* current, full, two spare, and one being compacted */
};

int
prepare_directory(struct settings *settings)
{
    char *dir = settings_text(settings, SETTING_DIR), full[PATH_MAX];
    int err = ERR_OK;

    if (dir[0] != '\0' && chdir(dir) < 0) {
        fprintf(stderr, "cannot change to the directory '%s': %s\n", dir,
                strerror(errno));
        err = ERR_SYSTEM;
    } else if (getcwd(full, sizeof(full)) != NULL) {
        err = settings_compute(settings, SETTING_DIR, bytes_str(full));
    }
    mem_free(dir);
    return err;
}

const char *
prepare_refuses_directory(const struct settings *settings)
{
    char *dir = settings_text(settings, SETTING_DIR), inside[PATH_MAX];
    struct stat info;
    int length = snprintf(inside, sizeof(inside), "%s/.", dir);
    const char *why = NULL;

    if (dir[0] == '\0') {
        why = strerror(ENOENT);
    } else if (length >= (int)sizeof(inside)) {
        why = strerror(ENAMETOOLONG);
    } else if (stat(inside, &info) < 0) {
        why = strerror(errno);
    }
    mem_free(dir);
    return why;
}

int
prepare_log(const struct settings *settings)
{
    static const char *const facilities[] = {"user",   "local0", "local1",
                                             "local2", "local3", "local4",
                                             "local5", "local6", "local7"};
    char *path = settings_text(settings, SETTING_LOGFILE);
    char *ident = settings_text(settings, SETTING_SYSLOG_IDENT);
    bool to_syslog = settings_int(settings, SETTING_SYSLOG_ENABLED) != 0;
    struct log_file_config config = {
        .path = path,
        .syslog_ident = to_syslog ? ident : NULL,
        .syslog_facility =
            facilities[settings_int(settings, SETTING_SYSLOG_FACILITY)]};
    int err = log_file_open(&config);

    if (err != ERR_OK) {
        fprintf(stderr, "cannot open the log file '%s': %s\n", path,
                strerror(errno));
    }
    log_set_level((enum log_level)settings_int(settings, SETTING_LOGLEVEL));
    mem_free(path);
    mem_free(ident);
    return err;
}

/* What is needed besides clients' descriptors. */
static uint64_t
reserved_files(const struct settings *settings)
{
    bool has_tier = settings_int(settings, SETTING_DISK_MAX_BYTES) > 0;
    uint64_t workers = (uint64_t)settings_int(settings, SETTING_IO_THREADS);

    return RESERVED_FILES + workers * WORKER_FILES +
           (settings_int(settings, SETTING_ADMIN_PORT) != 0 ? HTTP_FILES : 0) +
           (has_tier ? LOG_READS_FILES_LEAST : 0);
}

uint64_t
prepare_files(const struct settings *settings)
{
    uint64_t wanted = (uint64_t)settings_int(settings, SETTING_MAXCLIENTS);
    uint64_t reserved = reserved_files(settings);
    uint64_t handshakes =
        settings_int(settings, SETTING_TLS_PORT) != 0 ? HANDSHAKE_FILES : 0;
    uint64_t got =
        process_raise_files(wanted + reserved + LINK_FILES + handshakes);

    reserved += min_u64(LINK_FILES, got / 4) + min_u64(handshakes, got / 8);
    if (got >= wanted + reserved) return wanted;
    return got > reserved ? got - reserved : 1;
}

/* The tier takes only half of the spare descriptors, because a large ring may
 * need more than LINK_FILES. */
uint32_t
prepare_tier_files(const struct settings *settings)
{
    uint64_t segments =
        min_u64((uint64_t)settings_int(settings, SETTING_DISK_MAX_BYTES) /
                    LOG_SEGMENT_BYTES,
                SEGMENT_FILES_MOST);
    uint64_t others = (uint64_t)settings_int(settings, SETTING_MAXCLIENTS) +
                      reserved_files(settings) + LINK_FILES + HANDSHAKE_FILES;
    uint64_t got = process_raise_files(others + 2 * segments);
    uint64_t share = (got - min_u64(got, others)) / 2;

    return LOG_READS_FILES_LEAST + (uint32_t)min_u64(share, SEGMENT_FILES_MOST);
}

static void
set_number(struct settings *settings, enum setting id, uint64_t number)
{
    char text[32];

    (void)snprintf(text, sizeof(text), "%" PRIu64, number);
    if (settings_compute(settings, id, bytes_str(text)) != ERR_OK) {
        log_line(LOG_LEVEL_WARNING, "cannot set %s to %s", settings_name(id),
                 text);
    }
}

void
prepare_oom_score(const struct settings *settings)
{
    enum oom_score_mode mode =
        (enum oom_score_mode)settings_int(settings, SETTING_OOM_SCORE_ADJ);
    struct buf values = {0};
    long long score = 0;
    int err = ERR_OK;

    /* The first of three: this process is neither a replica nor a child. */
    settings_show(settings, SETTING_OOM_SCORE_ADJ_VALUES, &values);
    buf_must_add(&values, "", 1);
    if (mode == OOM_SCORE_NO) {
        err = process_reset_oom_score();
    } else if (sscanf(values.data, "%lld", &score) == 1) {
        err = process_oom_score(score, mode != OOM_SCORE_ABSOLUTE);
    }
    if (err != ERR_OK) {
        log_line(LOG_LEVEL_WARNING, "cannot write the OOM score: %s",
                 strerror(errno));
    }
    buf_deinit(&values);
}

void
prepare_limits(struct settings *settings)
{
    uint64_t wanted = (uint64_t)settings_int(settings, SETTING_MAXCLIENTS);
    uint64_t allowed = prepare_files(settings);

    if (allowed < wanted) {
        log_line(LOG_LEVEL_WARNING,
                 "maxclients %" PRIu64 " needs %" PRIu64
                 " open files, the system allows fewer: maxclients is now "
                 "%" PRIu64 " (raise 'ulimit -n')",
                 wanted, wanted + reserved_files(settings), allowed);
        set_number(settings, SETTING_MAXCLIENTS, allowed);
    }
    if (settings_int(settings, SETTING_DISABLE_THP) &&
        process_disable_thp() != ERR_OK) {
        log_line(LOG_LEVEL_WARNING, "cannot disable transparent huge pages: %s",
                 strerror(errno));
    }
    prepare_oom_score(settings);
}

static int
listen_tcp(const struct settings *settings, struct loops *loops,
           enum setting id, enum listener_kind kind)
{
    uint16_t port = (uint16_t)settings_int(settings, id);
    int backlog = (int)settings_int(settings, SETTING_TCP_BACKLOG);
    struct buf words = {0};
    char *word, *rest = NULL;
    uint32_t count = 0;
    int err = ERR_OK;

    settings_show(settings, SETTING_BIND, &words);
    buf_must_add(&words, "", 1);
    for (word = strtok_r(words.data, " ", &rest); word != NULL && err == ERR_OK;
         word = strtok_r(NULL, " ", &rest)) {
        err = listeners_open(loops, word, port, backlog, kind, &count);
    }
    buf_deinit(&words);
    if (err == ERR_OK && count == 0) {
        log_line(
            LOG_LEVEL_WARNING,
            "cannot start: this machine has none of the addresses in 'bind'");
        return ERR_SYSTEM;
    }
    return err;
}

static int
listen_unix(const struct settings *settings, struct loops *loops)
{
    char *path = settings_text(settings, SETTING_UNIXSOCKET);
    unsigned mode = (unsigned)settings_int(settings, SETTING_UNIXSOCKETPERM);
    int backlog = (int)settings_int(settings, SETTING_TCP_BACKLOG);
    struct socket_listener listener;
    char why[256];
    int err = ERR_OK;

    if (path[0] != '\0') {
        err = socket_listen_unix(&listener, path, mode, backlog, why);
        if (err == ERR_OK) {
            err = loops_listen(loops, &listener);
            (void)snprintf(why, sizeof(why), "more than %d listening addresses",
                           (int)SOCKET_LISTENERS_MAX);
        }
        if (err != ERR_OK)
            log_line(LOG_LEVEL_WARNING, "cannot listen on %s: %s", path, why);
    }
    mem_free(path);
    return err;
}

int
prepare_listeners(const struct settings *settings, struct loops *loops)
{
    bool has_tls = settings_int(settings, SETTING_TLS_PORT) != 0;
    int err = ERR_OK;

    if (settings_int(settings, SETTING_PORT) != 0) {
        err = listen_tcp(settings, loops, SETTING_PORT, LISTENER_PLAIN);
    }
    if (err == ERR_OK && has_tls)
        err = listen_tcp(settings, loops, SETTING_TLS_PORT, LISTENER_TLS);
    if (err == ERR_OK &&
        settings_int(settings, SETTING_CLUSTER_CLIENT_PORT) != 0) {
        err = listen_tcp(settings, loops, SETTING_CLUSTER_CLIENT_PORT,
                         has_tls ? LISTENER_CLUSTER_TLS : LISTENER_CLUSTER);
    }
    if (err == ERR_OK &&
        settings_int(settings, SETTING_CLUSTER_REPLICA_PORT) != 0) {
        err = listen_tcp(settings, loops, SETTING_CLUSTER_REPLICA_PORT,
                         has_tls ? LISTENER_REPLICA_TLS : LISTENER_REPLICA);
    }
    if (err == ERR_OK && settings_int(settings, SETTING_SENTINEL_PORT) != 0) {
        err = listen_tcp(settings, loops, SETTING_SENTINEL_PORT,
                         has_tls ? LISTENER_SENTINEL_TLS : LISTENER_SENTINEL);
    }
    if (err == ERR_OK && settings_int(settings, SETTING_ROLE_PORT) != 0) {
        err = listen_tcp(settings, loops, SETTING_ROLE_PORT,
                         has_tls ? LISTENER_ROLE_TLS : LISTENER_ROLE);
    }
    if (err == ERR_OK) err = listen_unix(settings, loops);
    return err;
}

/* The commit log counts even if it is off, because CONFIG SET can open it. */
static uint64_t
mappable_bytes(const struct settings *settings)
{
    return process_memory_mappable(
        (uint32_t)settings_int(settings, SETTING_IO_THREADS),
        (uint64_t)MAPPED_SEGMENTS * LOG_SEGMENT_BYTES);
}

void
prepare_defaults(struct settings *settings)
{
    if (!settings_is_set(settings, SETTING_IO_THREADS)) {
        set_number(settings, SETTING_IO_THREADS,
                   min_u64(process_core_count(), LOOP_WORKERS_MAX));
    }
    if (!settings_is_set(settings, SETTING_MAXMEMORY)) {
        set_number(settings, SETTING_MAXMEMORY,
                   min_u64(process_memory_limit(), mappable_bytes(settings)) /
                       100 * MEMORY_SHARE_PERCENT);
    }
}

static void
announce_port(const struct settings *settings, enum setting id, const char *use)
{
    int64_t port = settings_int(settings, id);

    if (port != 0) log_line(LOG_LEVEL_NOTICE, "%s on port %" PRId64, use, port);
}

void
prepare_announce(const struct settings *settings, struct loops *loops,
                 uint32_t worker_count)
{
    uint32_t kept = settings_kept_count(settings);
    int64_t limit = settings_int(settings, SETTING_MAXMEMORY);

    if (kept > 0) {
        log_line(LOG_LEVEL_NOTICE,
                 "%" PRIu32 " directive%s of the configuration %s no effect "
                 "here; see kula.conf(5)",
                 kept, kept == 1 ? "" : "s", kept == 1 ? "has" : "have");
    }
    log_line(LOG_LEVEL_NOTICE,
             "%" PRIu32 " worker%s over %s, maxmemory %" PRId64
             " MiB, port %" PRId64,
             worker_count, worker_count == 1 ? "" : "s", loops_api(loops),
             limit >> 20, settings_main_port(settings));
    if ((uint64_t)limit > mappable_bytes(settings)) {
        log_line(LOG_LEVEL_WARNING,
                 "Strict overcommit or a resource limit (ulimit -d, -v) may "
                 "allow only %" PRIu64 " MiB, and the node can abort beyond "
                 "that. Lower maxmemory, or raise the limit.",
                 mappable_bytes(settings) >> 20);
    }
    announce_port(settings, SETTING_TLS_PORT, "TLS");
    announce_port(settings, SETTING_CLUSTER_CLIENT_PORT, "Cluster clients");
    announce_port(settings, SETTING_CLUSTER_REPLICA_PORT, "Cluster replica");
    announce_port(settings, SETTING_SENTINEL_PORT, "Sentinel clients");
    announce_port(settings, SETTING_ROLE_PORT, "Master and replica roles");
}
