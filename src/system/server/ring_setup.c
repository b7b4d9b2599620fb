/*
 * The order matters: the listeners tell whether others than this machine can
 * reach the bus, and that decides whether a secret is needed and which address
 * is announced.
 */
#include "system/server/ring_setup.h"

#include "base/err.h"
#include "base/log_line.h"
#include "base/memory.h"
#include "bus/wire.h"
#include "cluster/member/catalog.h"
#include "cluster/topology/weights.h"
#include "node/reports/mistakes.h"
#include "redis/pubsub/hub.h"
#include "system/os/disk/log_disk.h"
#include "system/os/disk/small_file.h"
#include "system/os/net/listeners.h"
#include "system/os/process/clock.h"
#include "system/os/process/process.h"
#include "system/server/secret.h"
#include "system/server/seeds.h"
#include "system/server/tls_setup.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum {
    PORT_MAX = 65535,
    CEILING_BYTES = 8,
    STOPPED_BYTES_MAX = 8 << 20,
};

static const char *const file_names[] = {
    [NODE_FILE_MEMBERS] = "kula.members",
    [NODE_FILE_CEILING] = "kula.ceiling",
    [NODE_FILE_STOPPED] = "kula.stopped",
    [NODE_FILE_CATALOG] = LOG_DISK_CATALOG,
    [NODE_FILE_LEAD] = "kula.lead",
    [NODE_FILE_DEBTS] = "kula.debts",
};

const char *
ring_setup_file_name(enum node_file file)
{
    return file_names[file];
}

static int
refuse(const char *text)
{
    log_line(LOG_LEVEL_WARNING, "cannot start: %s", text);
    return ERR_STATE;
}

/* A setting as CONFIG GET shows it, in a buf that ends with a zero byte that
 * is not counted. */
static void
show(const struct settings *settings, enum setting id, struct buf *out)
{
    settings_show(settings, id, out);
    buf_must_add(out, "", 1);
    out->used--;
}

/* Into a fixed field; false: too long. */
static bool
copy_setting(const struct settings *settings, enum setting id, char *out,
             size_t room)
{
    struct buf text = {0};
    bool fits;

    show(settings, id, &text);
    fits = text.used < room;
    if (fits) memcpy(out, text.data, text.used + 1);
    buf_deinit(&text);
    if (!fits) {
        log_line(LOG_LEVEL_WARNING, "cannot start: %s has more than %zu bytes",
                 settings_name(id), room - 1);
    }
    return fits;
}

static int
by_text(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

/* "b:1 a:1" says the same as "a:1 b:1". */
static void
sort_words(char *text)
{
    char *copy = mem_must_text(text, strlen(text)), *rest = copy, *word;
    char *words[RING_DCS_MAX] = {NULL};
    uint32_t count = 0, i;

    while (count < RING_DCS_MAX && (word = strtok_r(rest, " ", &rest)) != NULL)
        words[count++] = word;
    qsort(words, count, sizeof(*words), by_text);
    text[0] = '\0';
    for (i = 0; i < count; i++) {
        if (i > 0) text = stpcpy(text, " ");
        text = stpcpy(text, words[i]);
    }
    mem_free(copy);
}

/* ---- the bus ---- */

/* 0: there is none. */
static uint16_t
bus_port(const struct settings *settings)
{
    int64_t port = settings_main_port(settings);
    int64_t own = settings_int(settings, SETTING_BUS_PORT);

    if (own != 0) return (uint16_t)own;
    if (port == 0) return 0;
    if (port + SEEDS_BUS_PORT_ABOVE <= PORT_MAX)
        return (uint16_t)(port + SEEDS_BUS_PORT_ABOVE);
    log_line(LOG_LEVEL_NOTICE,
             "no bus: port %" PRId64
             " + %d exceeds 65535; set bus-port to join a ring",
             port, (int)SEEDS_BUS_PORT_ABOVE);
    return 0;
}

struct bus {
    uint16_t port;
    struct loops *loops;
};

static int
listen_all(const struct bus *bus, const struct settings *settings)
{
    int backlog = (int)settings_int(settings, SETTING_TCP_BACKLOG);
    uint32_t count = 0;
    struct buf words = {0};
    char *word, *rest = NULL;
    int err = ERR_OK;

    show(settings, SETTING_BUS_BIND, &words);
    for (word = strtok_r(words.data, " ", &rest); word != NULL && err == ERR_OK;
         word = strtok_r(NULL, " ", &rest)) {
        err = listeners_open(bus->loops, word, bus->port, backlog, LISTENER_BUS,
                             &count);
    }
    buf_deinit(&words);
    if (err == ERR_OK && count == 0)
        err = refuse("no address in bus-bind is available");
    return err;
}

/* ---- the secret ---- */

/* A bus that only this machine reaches needs no secret; but who may not read
 * the keys as a client is not to join the ring for them. */
static void
take_password(struct link_ring *link, const struct settings *settings)
{
    char *password = settings_text(settings, SETTING_REQUIREPASS);
    size_t size = strlen(password);

    link->lacks_secret = link->secret_bytes == 0;
    if (link->lacks_secret) {
        if (size > LINK_SECRET_MAX) size = LINK_SECRET_MAX;
        memcpy(link->secret, password, size);
        link->secret_bytes = (uint32_t)size;
    }
    mem_free(password);
}

/* ---- what the node says of itself ---- */

static double
weight(const struct settings *settings)
{
    uint64_t memory = (uint64_t)settings_int(settings, SETTING_MAXMEMORY);
    double set = settings_decimal(settings, SETTING_RING_WEIGHT);

    if (set > 0) return set;
    return weights_derive(memory != 0 ? memory : process_memory_limit(),
                          (uint32_t)settings_int(settings, SETTING_IO_THREADS));
}

/* An address without a listener is no error, because NAT may forward it. */
static void
announce(struct member_facts *facts, const struct bus *bus)
{
    union socket_end end;

    if (facts->host[0] == '\0') listeners_choose_host(bus->loops, facts->host);
    if (!socket_parse(facts->host, &end)) return;
    if (!listeners_cover(bus->loops, facts->host, true)) {
        log_line(LOG_LEVEL_WARNING,
                 "bus-bind does not include the announced address %s; other "
                 "nodes cannot connect unless it is forwarded",
                 facts->host);
    }
    if (!listeners_cover(bus->loops, facts->host, false)) {
        log_line(LOG_LEVEL_NOTICE,
                 "bind does not include the announced address %s; kula-ctl "
                 "cannot query this node there unless it is forwarded",
                 facts->host);
    }
}

bool
ring_setup_location(struct member_facts *facts, const struct settings *settings)
{
    if (!copy_setting(settings, SETTING_DATACENTER, facts->dc,
                      sizeof(facts->dc)) ||
        !copy_setting(settings, SETTING_RACK, facts->rack, sizeof(facts->rack)))
        return false;
    if (facts->rack[0] == '\0') {
        (void)gethostname(facts->rack, sizeof(facts->rack));
        facts->rack[sizeof(facts->rack) - 1] = '\0';
    }
    return true;
}

static int
fill_facts(struct member_facts *facts, const struct settings *settings,
           const struct bus *bus)
{
    if (!copy_setting(settings, SETTING_ANNOUNCE_ADDRESS, facts->host,
                      sizeof(facts->host)) ||
        !ring_setup_location(facts, settings))
        return ERR_RANGE;
    announce(facts, bus);
    facts->port = (uint16_t)settings_main_port(settings);
    facts->bus_port = bus->port;
    facts->weight = weight(settings);
    facts->workers = (uint32_t)min_u64(
        (uint64_t)settings_int(settings, SETTING_IO_THREADS), LOOP_WORKERS_MAX);
    (void)snprintf(facts->version, sizeof(facts->version), "%s", KULA_VERSION);
    facts->phase = MEMBER_FRESH;
    facts->oldest_held = UINT64_MAX;
    return ERR_OK;
}

/* ---- the last life ---- */

static const struct hub_debts_file no_debts;

/* An empty file counts as damaged, so the next run owes everything. Unlike any
 * write, that needs no space even on a copy-on-write file system. */
static void
owe_everything(const struct ring_setup *setup)
{
    int fd = openat(setup->dir_fd, file_names[NODE_FILE_DEBTS],
                    O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);

    if (fd < 0) return;
    (void)fsync(fd);
    (void)fsync(setup->dir_fd);
    (void)close(fd);
}

/* Return true if the last run may have had no way to record a debt. */
static bool
is_read_only(const struct ring_setup *setup)
{
    return !setup->is_transient &&
           faccessat(setup->dir_fd, ".", W_OK, 0) != 0 &&
           faccessat(setup->dir_fd, file_names[NODE_FILE_DEBTS], W_OK, 0) != 0;
}

/* It is created early, so that a full disk can still overwrite it. */
static void
load_debts(struct ring_setup *setup)
{
    char why[SMALL_FILE_WHY];
    int err = small_file_load(setup->dir_fd, file_names[NODE_FILE_DEBTS],
                              sizeof(no_debts), &setup->debts, why);

    if (is_read_only(setup)) err = ERR_SYSTEM;
    if (err == ERR_UNKNOWN) {
        (void)ring_setup_save(setup, NODE_FILE_DEBTS,
                              bytes_of(&no_debts, sizeof(no_debts)));
    } else if (err == ERR_OK && setup->debts.used > 0) {
        setup->ring.debts = buf_bytes(&setup->debts);
    } else {
        setup->ring.debts = BYTES_LIT("damaged");
    }
}

static int
load_saved(struct ring_setup *setup)
{
    struct buf ceiling = {0}, lead = {0};
    char why[SMALL_FILE_WHY];
    int err;

    err = small_file_load(setup->dir_fd, file_names[NODE_FILE_MEMBERS],
                          RING_SETUP_MEMBERS_MAX, &setup->saved, why);
    if (err == ERR_UNKNOWN) err = ERR_OK;
    if (err != ERR_OK) return refuse(why);
    if (setup->saved.used > 0 &&
        !members_saved_is_whole(buf_bytes(&setup->saved))) {
        return refuse("kula.members is damaged; restore it, or empty the data "
                      "directory to join as a new node");
    }
    /* Without this file a start is only more cautious. */
    if (small_file_load(setup->dir_fd, file_names[NODE_FILE_STOPPED],
                        STOPPED_BYTES_MAX, &setup->stopped, why) == ERR_OK)
        setup->ring.stopped = buf_bytes(&setup->stopped);
    if (small_file_load(setup->dir_fd, file_names[NODE_FILE_LEAD],
                        sizeof(uint64_t), &lead, why) == ERR_OK &&
        lead.used == sizeof(uint64_t))
        setup->ring.lead_ms = bytes_little(lead.data, sizeof(uint64_t));
    buf_deinit(&lead);
    load_debts(setup);
    err = small_file_load(setup->dir_fd, file_names[NODE_FILE_CEILING],
                          CEILING_BYTES, &ceiling, why);
    if (err == ERR_OK && ceiling.used != CEILING_BYTES) {
        (void)snprintf(why, sizeof(why), "kula.ceiling is damaged");
        err = ERR_SYNTAX;
    }
    if (err == ERR_OK) {
        struct wire_reader reader = wire_reader(buf_bytes(&ceiling));

        setup->ring.ceiling.bits = wire_u64(&reader);
    } else if (err == ERR_UNKNOWN) {
        err = ERR_OK;
    } else {
        err = refuse(why);
    }
    buf_deinit(&ceiling);
    return err;
}

/* A snapshot contains the catalog. If one has been put in the log's place, its
 * catalog replaces the node's. */
static int
restore_catalog(const struct ring_setup *setup, const struct settings *settings)
{
    char *directory = settings_text(settings, SETTING_APPENDDIRNAME);
    int fd =
        openat(setup->dir_fd, directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    char why[SMALL_FILE_WHY];
    struct buf file = {0};
    int err = ERR_UNKNOWN;

    mem_free(directory);
    if (fd >= 0 && settings_int(settings, SETTING_APPENDONLY) != 0)
        err =
            small_file_load(fd, LOG_DISK_CATALOG, CATALOG_FILE_MAX, &file, why);
    if (err == ERR_OK)
        err = small_file_save(setup->dir_fd, LOG_DISK_CATALOG, buf_bytes(&file),
                              why);
    if (err == ERR_OK &&
        (unlinkat(fd, LOG_DISK_CATALOG, 0) < 0 || fsync(fd) < 0)) {
        (void)snprintf(
            why, sizeof(why),
            "cannot remove the restored snapshot's " LOG_DISK_CATALOG);
        err = ERR_SYSTEM;
    }
    if (fd >= 0) (void)close(fd);
    buf_deinit(&file);
    return err == ERR_OK || err == ERR_UNKNOWN ? ERR_OK : refuse(why);
}

static int
load_catalog(struct ring_setup *setup, const struct settings *settings)
{
    char why[SMALL_FILE_WHY];
    struct bytes records;
    int err = restore_catalog(setup, settings);

    if (err != ERR_OK) return err;
    err = small_file_load(setup->dir_fd, LOG_DISK_CATALOG, CATALOG_FILE_MAX,
                          &setup->catalog, why);
    if (err == ERR_UNKNOWN) return ERR_OK;
    if (err != ERR_OK) return refuse(why);
    if (catalog_decode_file(buf_bytes(&setup->catalog), &records))
        return ERR_OK;
    return refuse(LOG_DISK_CATALOG
                  " is damaged; restore it, or remove it to "
                  "get the functions and users from other nodes");
}

bool
ring_setup_save(struct ring_setup *setup, enum node_file file,
                struct bytes bytes)
{
    char why[SMALL_FILE_WHY], ignored[SMALL_FILE_WHY];
    int err;

    /* No later run can be held to this one's promises. */
    if (setup->is_transient && file != NODE_FILE_CATALOG) return true;
    lock_take(&setup->save_locks[file]);
    err = small_file_save(setup->dir_fd, file_names[file], bytes, why);
    /* a full disk must not make a promise forgotten: a lock could be granted
     * twice, an outdated log be trusted, or a lost message go unreported */
    if (err != ERR_OK &&
        (file == NODE_FILE_DEBTS ||
         (bytes.size == sizeof(struct stamp) &&
          (file == NODE_FILE_CEILING || file == NODE_FILE_STOPPED))))
        err = small_file_overwrite(setup->dir_fd, file_names[file], bytes,
                                   ignored);
    if (err != ERR_OK && file == NODE_FILE_DEBTS &&
        !bytes_equal(bytes, bytes_of(&no_debts, sizeof(no_debts))))
        owe_everything(setup);
    if (err != ERR_OK && !setup->cannot_save[file]) {
        log_line(LOG_LEVEL_WARNING,
                 "%s: ring state was not saved and may be lost on restart; "
                 "check the data directory",
                 why);
    }
    setup->cannot_save[file] = err != ERR_OK;
    lock_drop(&setup->save_locks[file]);
    return err == ERR_OK;
}

/* ---- all of it ---- */

static int
fill_members(struct ring_setup *setup, const struct settings *settings,
             const struct identity *identity)
{
    struct member_config *member = &setup->ring.member;
    struct buf text = {0};
    char why[256];
    int err;

    memcpy(member->self.bytes, identity->node_id, NODE_ID_BYTES);
    memcpy(member->hash_seed, identity->hash_seed, sizeof(member->hash_seed));
    member->incarnation = clock_wall_us() / 1000;
    member->vnodes = settings_is_set(settings, SETTING_VNODES)
                         ? (uint32_t)settings_int(settings, SETTING_VNODES)
                         : RING_VNODES_UNSET;
    member->slot_count = SLOT_COUNT;
    member->node_timeout_ms = settings_int(settings, SETTING_NODE_TIMEOUT_MS);
    member->bootstrap_expect =
        (uint32_t)settings_int(settings, SETTING_BOOTSTRAP_EXPECT);
    member->saved = buf_bytes(&setup->saved);
    process_random(&member->rng_seed, sizeof(member->rng_seed));
    show(settings, SETTING_RING_SEEDS, &text);
    err = seeds_parse(buf_bytes(&text), member, why);
    if (err != ERR_OK) (void)refuse(why);
    text.used = 0;
    show(settings, SETTING_REPLICAS, &text);
    if (err == ERR_OK &&
        ring_replicas_parse(buf_bytes(&text), &member->replicas) != ERR_OK) {
        err = refuse(
            "replicas: 'N', 'auto' or 'DATACENTER:N ...', 8 in all at most");
    }
    buf_deinit(&text);
    return err;
}

static int
check_secret(const struct ring_setup *setup, const struct bus *bus)
{
    enum { SECRET_LEAST = 16 };
    const struct socket_listener *exposed = listeners_public_bus(bus->loops);

    if (exposed == NULL) return ERR_OK;
    if (setup->ring.link.secret_bytes > 0) {
        if (setup->ring.link.secret_bytes < SECRET_LEAST)
            log_line(LOG_LEVEL_WARNING,
                     "the ring's secret has %" PRIu32
                     " bytes and may be guessed; use at least %d random bytes",
                     setup->ring.link.secret_bytes, (int)SECRET_LEAST);
        return ERR_OK;
    }
    log_line(LOG_LEVEL_WARNING,
             "cannot start: bus-bind %s lets other machines reach the bus, but "
             "no secret is set. Set the same ring-secret or ring-secret-file "
             "on all nodes, or set bus-bind to 127.0.0.1",
             exposed->host);
    return ERR_STATE;
}

/* Other names are not resolved: /etc/hosts often maps the machine's own name to
 * loopback, while other machines reach it there through a proxy. */
static bool
is_loopback(const struct member_facts *facts, const struct bus *bus)
{
    union socket_end end;

    return listeners_public_bus(bus->loops) == NULL &&
           (socket_parse(facts->host, &end)
                ? socket_is_loopback(&end)
                : bytes_is_nocase(bytes_str(facts->host), "localhost"));
}

void
ring_setup_source(const struct settings *settings, struct loops *loops)
{
    char *host = settings_text(settings, SETTING_BIND_SOURCE_ADDR);

    loops_set_source(loops, host);
    mem_free(host);
}

int
ring_setup_init(struct ring_setup *setup, const struct settings *settings,
                const struct identity *identity, struct loops *loops)
{
    struct link_ring *link = &setup->ring.link;
    struct bus bus = {.port = bus_port(settings), .loops = loops};
    int err;

    memset(setup, 0, sizeof(*setup));
    setup->is_transient = !identity->is_kept;
    setup->dir_fd = open(".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (setup->dir_fd < 0) return refuse("cannot open the data directory");
    err = load_catalog(setup, settings);
    if (err != ERR_OK || bus.port == 0) return err;
    ring_setup_source(settings, loops);
    err = listen_all(&bus, settings);
    if (err == ERR_OK) err = secret_load(link, settings);
    if (err == ERR_OK) err = check_secret(setup, &bus);
    if (err == ERR_OK) take_password(link, settings);
    if (!link->lacks_secret) link->secrets = &setup->secrets;
    if (err == ERR_OK && !copy_setting(settings, SETTING_RING_NAME, link->name,
                                       sizeof(link->name))) {
        err = ERR_RANGE;
    }
    if (err == ERR_OK &&
        !copy_setting(settings, SETTING_REPLICAS, link->replicas,
                      sizeof(link->replicas))) {
        err = ERR_RANGE;
    }
    if (err == ERR_OK) sort_words(link->replicas);
    /* Both give the same owners until a layout is agreed. */
    if (bytes_is_nocase(bytes_str(link->replicas), "auto"))
        memcpy(link->replicas, "3", sizeof("3"));
    memcpy(link->self.bytes, identity->node_id, NODE_ID_BYTES);
    if (err == ERR_OK) err = load_saved(setup);
    if (err == ERR_OK)
        err = fill_facts(&setup->ring.member.facts, settings, &bus);
    link->is_loopback = is_loopback(&setup->ring.member.facts, &bus);
    if (err == ERR_OK) err = fill_members(setup, settings, identity);
    setup->has_bus = err == ERR_OK;
    if (setup->has_bus) {
        log_line(LOG_LEVEL_NOTICE,
                 "ring '%s': bus on port %u, announced as %s, %" PRIu32
                 " seed%s",
                 link->name, (unsigned)bus.port, setup->ring.member.facts.host,
                 setup->ring.member.seed_count,
                 setup->ring.member.seed_count == 1 ? "" : "s");
    }
    return err;
}

void
ring_setup_deinit(struct ring_setup *setup)
{
    buf_deinit(&setup->saved);
    buf_deinit(&setup->stopped);
    buf_deinit(&setup->debts);
    buf_deinit(&setup->catalog);
    if (setup->dir_fd >= 0) (void)close(setup->dir_fd);
    setup->dir_fd = -1;
}

static bool
certificate_misses(void *self, const char *host)
{
    const struct tls_setup *tls = self;

    return loops_certificate_misses(tls->loops, host);
}

static void
report_certificate(void *self, const struct diagnosis_sink *sink)
{
    tls_setup_report(self, sink);
}

struct mistakes *
ring_setup_watch(struct node *node, struct tls_setup *tls,
                 struct reload *reload)
{
    const struct mistakes_host host = {listeners_public_bus(tls->loops) == NULL,
                                       certificate_misses,
                                       report_certificate,
                                       tls,
                                       reload_report,
                                       reload_check_restart,
                                       reload};

    return mistakes_start(node, &host);
}
