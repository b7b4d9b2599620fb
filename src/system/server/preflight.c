#include "system/server/preflight.h"

#include "base/err.h"
#include "base/log_line.h"
#include "base/memory.h"
#include "config/min_replicas.h"
#include "config/renames.h"
#include "redis/command/command.h"
#include "system/os/disk/small_file.h"
#include "system/os/net/socket.h"
#include "system/server/acl_file.h"
#include "system/server/ring_setup.h"
#include "system/server/secret.h"
#include "system/server/seeds.h"
#include "system/server/tls_setup.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

enum { BUS_PORT_OFFSET = 10000 };

struct preflight {
    const struct settings *settings;
    struct buf *problems;
    uint32_t count;
    int dir_fd; /* where relative paths start; -1 if `dir` is unusable */
};

/* What listening on a list of addresses would give. */
struct reach {
    bool has_any, has_external;
    char failure[256]; /* of a required address, or "" */
};

static void
report(struct preflight *check, enum setting id, const char *cause)
{
    buf_must_printf(check->problems, "%s '", settings_name(id));
    settings_show(check->settings, id, check->problems);
    buf_must_printf(check->problems, "': %s\n", cause);
    check->count++;
}

static bool
is_empty(const struct preflight *check, enum setting id)
{
    return settings_text_is(check->settings, id, BYTES_LIT(""));
}

static struct preflight
begin(const struct settings *settings, struct buf *problems)
{
    struct preflight check = {.settings = settings, .problems = problems};
    char *dir = settings_text(settings, SETTING_DIR);

    check.dir_fd =
        open(dir[0] != '\0' ? dir : ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (check.dir_fd < 0 || faccessat(check.dir_fd, ".", X_OK, 0) != 0)
        report(&check, SETTING_DIR, strerror(errno));
    mem_free(dir);
    return check;
}

static uint32_t
finish(struct preflight *check)
{
    if (check->dir_fd >= 0) (void)close(check->dir_fd);
    return check->count;
}

/* ---- files ---- */

/* Return 0 if `path` can be written or created as a file of `type`, or else an
 * errno value. Modifies `path`. */
static int
write_error(int dir_fd, char *path, mode_t type)
{
    struct stat status;

    if (type == S_IFSOCK &&
        strlen(path) >= sizeof((struct sockaddr_un){0}.sun_path))
        return ENAMETOOLONG;
    /* A socket is always created afresh. */
    if (type != S_IFSOCK && fstatat(dir_fd, path, &status, 0) == 0) {
        if (S_ISDIR(status.st_mode) != (type == S_IFDIR))
            return type == S_IFDIR ? ENOTDIR : EISDIR;
        /* A commit log that is read-only can still be loaded. */
        if (type == S_IFDIR) return 0;
    } else if (type == S_IFSOCK || errno == ENOENT) {
        path = dirname(path);
    }
    return faccessat(dir_fd, path, W_OK, AT_EACCESS) == 0 ? 0 : errno;
}

/* In a container, neither the user nor the directory is obvious. */
static void
report_denial(struct preflight *check, enum setting id, const char *path)
{
    char *dir = settings_text(check->settings, SETTING_DIR);
    char real[PATH_MAX];
    struct buf cause = {0};

    buf_must_printf(&cause, "%s: user %u cannot write ", strerror(EACCES),
                    (unsigned)geteuid());
    if (path[0] != '/' && realpath(dir[0] != '\0' ? dir : ".", real) != NULL)
        buf_must_printf(&cause, "%s/", real);
    buf_must_add(&cause, path, strlen(path) + 1);
    report(check, id, cause.data);
    buf_deinit(&cause);
    mem_free(dir);
}

static void
check_writable(struct preflight *check, enum setting id, mode_t type)
{
    char *path = settings_text(check->settings, id);
    int code = path[0] != '\0' ? write_error(check->dir_fd, path, type) : 0;

    if (code == EACCES) {
        report_denial(check, id, path);
    } else if (code != 0) {
        report(check, id, strerror(code));
    }
    mem_free(path);
}

/* ---- addresses ---- */

static void
probe_host(struct reach *reach, const char *host)
{
    union socket_end ends[SOCKET_LISTENERS_MAX];
    struct socket_listener listener;
    bool is_optional = host[0] == '-', is_bound = false;
    uint32_t count =
        socket_prepare_listener(&listener, host + is_optional, 0, ends,
                                SOCKET_LISTENERS_MAX, reach->failure);

    for (uint32_t i = 0; i < count; i++) {
        if (!socket_can_bind(&ends[i])) continue;
        is_bound = reach->has_any = true;
        if (!socket_is_loopback(&ends[i])) reach->has_external = true;
    }
    if (count > 0 && !is_bound && !is_optional && errno != EAFNOSUPPORT)
        (void)snprintf(reach->failure, sizeof(reach->failure), "%s",
                       strerror(errno));
}

static struct reach
probe(const struct preflight *check, enum setting id)
{
    char *hosts = settings_text(check->settings, id), *rest = hosts, *host;
    struct reach reach = {0};

    while ((host = strtok_r(rest, " ", &rest)) != NULL)
        probe_host(&reach, host);
    mem_free(hosts);
    return reach;
}

static void
check_addresses(struct preflight *check, enum setting id)
{
    struct reach reach = probe(check, id);

    if (reach.failure[0] != '\0') {
        report(check, id, reach.failure);
    } else if (!reach.has_any) {
        report(check, id, "this machine has none of these addresses");
    }
}

/* Return true if bind and bus-bind plainly name a common address. */
static bool
binds_overlap(const struct settings *settings)
{
    char *hosts = settings_text(settings, SETTING_BIND), *rest = hosts, *host;
    bool overlap = false;

    while ((host = strtok_r(rest, " ", &rest)) != NULL) {
        overlap |=
            strcmp(host, "*") == 0 || strcmp(host, "0.0.0.0") == 0 ||
            settings_text_is(settings, SETTING_BUS_BIND, bytes_str(host));
    }
    mem_free(hosts);
    return overlap;
}

static bool
has_bus(const struct settings *settings)
{
    int64_t port = settings_main_port(settings);

    return settings_int(settings, SETTING_BUS_PORT) != 0 ||
           (port != 0 && port + BUS_PORT_OFFSET <= UINT16_MAX);
}

static void
check_bus(struct preflight *check)
{
    const struct settings *settings = check->settings;
    char why[SECRET_WHY_BYTES];
    struct buf secret = {0};

    if (is_empty(check, SETTING_BUS_BIND))
        report(check, SETTING_BUS_BIND, "give at least one address");
    if (settings_int(settings, SETTING_BUS_PORT) ==
            settings_main_port(settings) &&
        binds_overlap(settings))
        report(check, SETTING_BUS_PORT, "must differ from port");
    if (!secret_is_configured(settings) &&
        probe(check, SETTING_BUS_BIND).has_external) {
        report(check, SETTING_BUS_BIND,
               "other machines can reach the bus and there is no secret; set "
               "the same ring-secret or ring-secret-file on all nodes, or set "
               "bus-bind to 127.0.0.1");
    }
    if (check->dir_fd >= 0 &&
        !secret_peek(settings, check->dir_fd, &secret, why)) {
        buf_must_printf(check->problems, "%s\n", why);
        check->count++;
    }
    buf_deinit(&secret);
}

static bool
was_member(const struct preflight *check)
{
    char why[SMALL_FILE_WHY];
    struct buf saved = {0};
    bool was =
        check->dir_fd >= 0 &&
        small_file_load(check->dir_fd, ring_setup_file_name(NODE_FILE_MEMBERS),
                        RING_SETUP_MEMBERS_MAX, &saved, why) == ERR_OK &&
        members_saved_has_peers(buf_bytes(&saved));

    buf_deinit(&saved);
    return was;
}

/* Without a bus, a node serves alone. If it belongs to a ring, its clients
 * would get other data than the ring's, and the same locks. */
static void
check_alone(struct preflight *check)
{
    const char *need =
        !is_empty(check, SETTING_RING_SEEDS) ? "it has ring-seeds"
        : settings_int(check->settings, SETTING_BOOTSTRAP_EXPECT) > 1
            ? "it has bootstrap-expect"
        : was_member(check) ? "its data directory is that of a ring's member"
                            : NULL;
    char cause[256];

    if (need == NULL) return;
    (void)snprintf(cause, sizeof(cause),
                   "this node needs a bus, because %s, but %s; set bus-port to "
                   "a free port",
                   need,
                   settings_main_port(check->settings) == 0
                       ? "there is no client port to derive one from"
                       : "its client port plus 10000 exceeds 65535");
    report(check, SETTING_BUS_PORT, cause);
}

/* A name that does not resolve here is not judged. */
static bool
has_remote_seed(const struct settings *settings)
{
    char *words = settings_text(settings, SETTING_RING_SEEDS), *rest = words;
    char host[MEMBER_ADDRESS_MAX + 1], why[256], *word;
    bool is_remote = false;
    union socket_end end;
    uint16_t port;

    while (!is_remote && (word = strtok_r(rest, " ", &rest)) != NULL) {
        is_remote = seeds_parse_one(word, host, &port) == ERR_OK &&
                    socket_resolve(host, port, false, &end, 1, why) > 0 &&
                    !socket_is_loopback(&end);
    }
    mem_free(words);
    return is_remote;
}

/* A proxy may forward an announced address to loopback. */
static void
check_bus_reach(struct preflight *check)
{
    static const char cause[] =
        "the bus listens only on loopback, so the ring-seeds on other machines "
        "cannot connect; set bus-bind to this machine's address";
    struct reach reach = probe(check, SETTING_BUS_BIND);

    if (reach.failure[0] != '\0' || !reach.has_any || reach.has_external ||
        !has_remote_seed(check->settings))
        return;
    if (is_empty(check, SETTING_ANNOUNCE_ADDRESS))
        report(check, SETTING_BUS_BIND, cause);
    else
        log_line(LOG_LEVEL_WARNING, "%s, unless announce-address is forwarded",
                 cause);
}

static void
check_admin(struct preflight *check)
{
    if (is_empty(check, SETTING_ADMIN_BIND))
        report(check, SETTING_ADMIN_BIND, "give at least one address");
    if (settings_int(check->settings, SETTING_ADMIN_PORT) ==
        settings_int(check->settings, SETTING_PORT))
        report(check, SETTING_ADMIN_PORT, "must differ from port");
}

/* For the cluster ports, sentinel-port and role-port. */
static void
check_extra_port(struct preflight *check, enum setting id)
{
    static const enum setting others[] = {SETTING_PORT, SETTING_TLS_PORT,
                                          SETTING_BUS_PORT, SETTING_ADMIN_PORT};
    const struct settings *settings = check->settings;
    int64_t port = settings_int(settings, id);
    bool is_taken = settings_int(settings, SETTING_BUS_PORT) == 0 &&
                    port == settings_main_port(settings) + BUS_PORT_OFFSET;
    size_t i;

    if (port == 0) return;
    for (i = 0; i < ARRAY_LEN(others); i++)
        is_taken |= port == settings_int(settings, others[i]);
    if (settings_main_port(settings) == 0) {
        report(check, id, "needs port or tls-port too");
    } else if (is_taken) {
        report(check, id,
               "must differ from port, tls-port, bus-port and admin-port");
    } else if (id != SETTING_CLUSTER_CLIENT_PORT &&
               port == settings_int(settings, SETTING_CLUSTER_CLIENT_PORT)) {
        report(check, id, "must differ from cluster-client-port");
    } else if (id == SETTING_CLUSTER_REPLICA_PORT) {
        if (settings_int(settings, SETTING_CLUSTER_CLIENT_PORT) == 0)
            report(check, id, "needs cluster-client-port too");
    } else if (port == settings_int(settings, SETTING_CLUSTER_REPLICA_PORT)) {
        report(check, id, "must differ from cluster-replica-port");
    } else if (id == SETTING_ROLE_PORT &&
               port == settings_int(settings, SETTING_SENTINEL_PORT)) {
        report(check, id, "must differ from sentinel-port");
    }
}

static void
check_tls(struct preflight *check)
{
    int64_t port = settings_int(check->settings, SETTING_TLS_PORT);
    char why[TLS_WHY_BYTES];

    if (port != 0 && port == settings_int(check->settings, SETTING_PORT))
        report(check, SETTING_TLS_PORT,
               "must differ from port; set port 0 to serve only TLS");
    if (!tls_setup_check(check->settings, why)) {
        buf_must_printf(check->problems, "%s\n", why);
        check->count++;
    }
}

static void
check_users(struct preflight *check)
{
    struct user_list users = {0};

    check->count += acl_file_load(check->settings, check->settings,
                                  check->dir_fd, &users, check->problems);
    user_list_deinit(&users);
}

/* ---- rename-command ---- */

static bool
is_command(const struct renames *renames, const char *text)
{
    struct bytes name = bytes_str(text);

    return renames_resolve(renames, &name) && cmd_find(&name, 1) != NULL;
}

static void
check_renames(struct preflight *check, const struct renames *all)
{
    struct renames earlier = {.list = all->list};

    for (; earlier.count < all->count; earlier.count++) {
        const struct rename *step = &all->list[earlier.count];

        /* Only a warning: hardened files list commands that Kula lacks. */
        if (!is_command(&earlier, step->from)) {
            log_line(LOG_LEVEL_WARNING,
                     "rename-command '%s' has no effect: no such command",
                     step->from);
        }
        if (strcmp(step->from, step->to) != 0 &&
            is_command(&earlier, step->to)) {
            buf_must_printf(
                check->problems,
                "rename-command '%s': Target command name already exists\n",
                step->from);
            check->count++;
        }
    }
}

static void
check_min_replicas(struct preflight *check)
{
    const char *problem = min_replicas_check(check->settings);

    if (problem != NULL) {
        report(check, SETTING_MIN_REPLICAS_TO_WRITE, problem);
    } else if (settings_int(check->settings, SETTING_MIN_REPLICAS_TO_WRITE) >
                   0 &&
               is_empty(check, SETTING_RING_SEEDS)) {
        log_line(LOG_LEVEL_WARNING,
                 "min-replicas-to-write holds only in a ring; this node has no "
                 "ring-seeds, and accepts writes while it is alone");
    }
}

static uint32_t
check_config(const struct settings *settings, struct buf *problems)
{
    struct preflight check = begin(settings, problems);

    if (check.count == 0) {
        check_tls(&check);
        check_users(&check);
        check_writable(&check, SETTING_LOGFILE, S_IFREG);
        check_writable(&check, SETTING_UNIXSOCKET, S_IFSOCK);
        if (settings_int(settings, SETTING_APPENDONLY) != 0 ||
            settings_int(settings, SETTING_DISK_MAX_BYTES) != 0)
            check_writable(&check, SETTING_APPENDDIRNAME, S_IFDIR);
    }
    if (settings_main_port(settings) != 0 && is_empty(&check, SETTING_BIND))
        report(&check, SETTING_BIND,
               "give at least one address, or set port 0");
    if (has_bus(settings))
        check_bus(&check);
    else
        check_alone(&check);
    check_min_replicas(&check);
    check_extra_port(&check, SETTING_CLUSTER_CLIENT_PORT);
    check_extra_port(&check, SETTING_CLUSTER_REPLICA_PORT);
    check_extra_port(&check, SETTING_SENTINEL_PORT);
    check_extra_port(&check, SETTING_ROLE_PORT);
    if (settings_int(settings, SETTING_ADMIN_PORT) != 0) check_admin(&check);
    if (renames_of(settings) != NULL)
        check_renames(&check, renames_of(settings));
    return finish(&check);
}

static uint32_t
check_listeners(const struct settings *settings, bool resolves_seeds,
                struct buf *problems)
{
    struct preflight check = begin(settings, problems);
    char *path = settings_text(settings, SETTING_UNIXSOCKET);
    struct stat status;

    if (settings_main_port(settings) != 0)
        check_addresses(&check, SETTING_BIND);
    if (has_bus(settings)) {
        check_addresses(&check, SETTING_BUS_BIND);
        if (resolves_seeds) check_bus_reach(&check);
    }
    if (settings_int(settings, SETTING_ADMIN_PORT) != 0)
        check_addresses(&check, SETTING_ADMIN_BIND);
    if (fstatat(check.dir_fd, path, &status, AT_SYMLINK_NOFOLLOW) == 0 &&
        !S_ISSOCK(status.st_mode))
        report(&check, SETTING_UNIXSOCKET, "File exists and is not a socket");
    mem_free(path);
    return finish(&check);
}

uint32_t
preflight_config(const struct settings *settings, struct buf *problems)
{
    cmd_table_init();
    return check_config(settings, problems);
}

uint32_t
preflight_listeners(const struct settings *settings, struct buf *problems)
{
    return check_listeners(settings, true, problems);
}

uint32_t
preflight_restart(const struct settings *settings, struct buf *problems)
{
    uint32_t count = check_config(settings, problems);

    return count > 0 ? count : check_listeners(settings, false, problems);
}
