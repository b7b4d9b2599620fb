/*
 * The verb init: write the folder of a new ring. Its ring file sets what the
 * server cannot know, such as addresses and logins, and otherwise keeps the
 * server's defaults.
 */
#include "base/err.h"
#include "config/check.h"
#include "ctl/setup/folder.h"
#include "ctl/setup/host_address.h"
#include "ctl/setup/kubernetes.h"
#include "ctl/setup/outcome.h"
#include "ctl/setup/password.h"
#include "ctl/setup/ring_copy.h"
#include "ctl/wait.h"
#include "system/server/seeds.h"

#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

enum { HOSTS_USUAL = 3 };

static const struct {
    const char *name, *rules;
    const char *without_cache; /* further rules */
} users[] = {
    {"app",
     "~* &* +@all -@admin -migrate +role +client|list +module|list +ft._list "
     "-flushall",
     " -flushdb"},
    {"backup", "%R~* +kula.backup +kula.status +acl|list +function|list", ""},
    {"metrics",
     "+info +client|setname +latency|histogram +latency|latest +slowlog|len "
     "+kula.status +kula.hints +kula.repair|status +kula.jobs",
     ""},
};

struct new_ring {
    const struct ctl *ctl;
    const char *name;
    const char **hosts;
    uint32_t host_count;
    const struct kubernetes *place;  /* NULL on hosts */
    struct buf host_line, name_line; /* words with spaces between, and a zero */
    char passwords[ARRAY_LEN(users)][PASSWORD_ROOM];
};

static int
check_hosts(const struct new_ring *ring)
{
    const struct ctl *ctl = ring->ctl;

    if (ring->host_count > MEMBER_SEEDS_MAX)
        return ctl_fail(ctl, CTL_USAGE,
                        "name at most %d hosts; others can join later",
                        (int)MEMBER_SEEDS_MAX);
    for (uint32_t i = 0; i < ring->host_count; i++) {
        const char *host = ring->hosts[i];

        if (!authority_is_name(bytes_str(host)) || host[0] == '*')
            return ctl_fail(ctl, CTL_USAGE,
                            "'%s' is not an IP address or a host name (give "
                            "each host as one word, without a port)",
                            host);
        for (uint32_t j = 0; j < i; j++) {
            if (strcasecmp(ring->hosts[j], host) == 0)
                return ctl_fail(ctl, CTL_USAGE, "%s is named twice", host);
        }
    }
    return CTL_OK;
}

static int
check_arguments(const struct new_ring *ring)
{
    const struct ctl *ctl = ring->ctl;
    char why[SETTING_WHY_BYTES];

    if (host_address_is_numeric(ring->name))
        return ctl_fail(ctl, CTL_USAGE,
                        "the ring's name comes before its hosts, as in "
                        "'kula-ctl init shop %s'",
                        ring->name);
    if (check_name(bytes_str(ring->name), why) != ERR_OK)
        return ctl_fail(ctl, CTL_USAGE, "the ring's name: %s", why);
    for (uint32_t i = 0; i < ctl->name_count; i++) {
        if (!authority_is_name(bytes_str(ctl->names[i])))
            return ctl_fail(ctl, CTL_USAGE,
                            "--name takes one host name or IP address, not "
                            "'%s'",
                            ctl->names[i]);
    }
    return check_hosts(ring);
}

/* The ring's only host is the headless Service, which lists all pods. */
static int
check_kubernetes(const struct ctl *ctl, struct kubernetes *place)
{
    if (ctl->word_count > 1)
        return ctl_fail(ctl, CTL_USAGE, "with --kubernetes, name no hosts");
    if (!kubernetes_parse(place, bytes_str(ctl->kubernetes)))
        return ctl_fail(ctl, CTL_USAGE,
                        "--kubernetes takes SERVICE.NAMESPACE or "
                        "SERVICE.NAMESPACE.svc.DOMAIN in lower case, not '%s'",
                        ctl->kubernetes);
    if (!kubernetes_is_name(bytes_str(ctl->words[0])))
        return ctl_fail(ctl, CTL_USAGE,
                        "the ring's name is also that of its Secret, so use "
                        "only lower-case letters, digits and inner hyphens");
    return CTL_OK;
}

static void
join_words(const char **words, uint32_t count, struct buf *out)
{
    for (uint32_t i = 0; i < count; i++)
        buf_must_printf(out, "%s%s", out->used > 0 ? " " : "", words[i]);
    buf_must_add(out, "", 1);
}

static void
put_members(const struct new_ring *ring, struct buf *out)
{
    buf_must_printf(
        out,
        "# The ring file of %s. It gives full access, so keep it private.\n"
        "# After an edit, %s.\n"
        "# kula.conf(5) explains the directives.\n"
        "\n",
        ring->name,
        ring->place != NULL ? "update its Secret"
                            : "run 'kula-ctl deploy' on its folder");
    if (ring->place != NULL)
        buf_must_printf(out, "# " KUBERNETES_NOTE " %s\n\n",
                        ring->ctl->kubernetes);
    /* Starting at the time makes it newer than any file of an earlier ring
     * whose data directories are used again. */
    ring_file_put_serial((uint64_t)wait_wall_ms() / 1000, out);
    buf_must_printf(
        out,
        "# Sentinel clients ask for this name. Nodes find the ring through "
        "the seeds.\n"
        "ring-name %s\n"
        "ring-seeds",
        ring->name);
    for (uint32_t i = 0; i < ring->host_count; i++) {
        bool is_v6 = strchr(ring->hosts[i], ':') != NULL;

        buf_must_printf(out, " %s%s%s:%d", is_v6 ? "[" : "", ring->hosts[i],
                        is_v6 ? "]" : "", (int)SEEDS_DEFAULT_PORT);
    }
    buf_must_printf(out, "\n");
}

static void
put_network(const struct new_ring *ring, struct buf *out)
{
    /* With "-", a host without IPv6 starts too. */
    const char *all = strchr(ring->host_line.data, ':') ? "* ::*" : "* -::*";
    bool has_names = ring->name_line.data[0] != '\0';

    buf_must_printf(
        out,
        "\n"
        "# Ports for clients, Sentinel clients and the web console, all with "
        "TLS.\n"
        "port 0\n"
        "tls-port 6379\n"
        "sentinel-port 26379\n"
        "role-port 9379\n"
        "admin-port 8379\n"
        "admin-bind %s\n"
        "tls-auth-clients no\n"
        "admin-tls yes\n"
        "\n"
        "# The port for other nodes. It must be the one in ring-seeds.\n"
        "bus-port %d\n"
        "bus-bind %s\n"
        "tls-cluster yes\n"
        "\n"
        "# A node's certificate has its own addresses, and these names of a "
        "proxy or\n"
        "# of the whole ring. A name in a new domain needs 'kula-ctl rekey'.\n"
        "%stls-names %s\n",
        all, (int)SEEDS_DEFAULT_PORT, all, has_names ? "" : "# ",
        has_names ? ring->name_line.data : "cache.example.com");
    if (has_names)
        buf_must_printf(out, "\n"
                             "# A stopping node sends no client of that name "
                             "to another node's own address.\n"
                             "planned-moves no\n");
}

static void
put_logins(const struct new_ring *ring, struct buf *out)
{
    char secret[PASSWORD_ROOM], password[PASSWORD_ROOM];
    char rule[PASSWORD_RULE_ROOM];

    password_new(secret);
    password_new(password);
    buf_must_printf(out,
                    "\n"
                    "# The nodes' shared secret, and the password of the "
                    "administrator, 'default'.\n"
                    "ring-secret %s\n"
                    "requirepass %s\n"
                    "\n"
                    "# The users, with hashes of the passwords in "
                    "USER.password.\n",
                    secret, password);
    for (size_t i = 0; i < ARRAY_LEN(users); i++) {
        password_rule(bytes_str(ring->passwords[i]), rule);
        buf_must_printf(out, "user %s on %s %s%s\n", users[i].name, rule,
                        users[i].rules,
                        ring->ctl->is_cache ? "" : users[i].without_cache);
    }
    if (!ring->ctl->is_cache)
        buf_must_printf(out, "# To let app clear a cache in database 1, end "
                             "its line with: (db=1 +flushdb)\n");
    buf_must_printf(out, "\n"
                         "# The user of programs that send a password without "
                         "a name.\n"
                         "auth-fallback-user app\n");
}

static void
put_behaviour(bool is_cache, struct buf *out)
{
    buf_must_printf(
        out, "\n%s",
        is_cache ? "# A cache: it evicts keys when it is full, and loses them "
                   "if all nodes stop.\n"
                   "maxmemory-policy allkeys-lru\n"
                   "save \"\"\n"
                 : "# Without this line, a ring of one node would take "
                   "snapshots, and a\n"
                   "# crash would lose its latest writes.\n"
                   "appendonly yes\n");
    buf_must_printf(
        out,
        "\n"
        "# Each node has every key while they fit.\n"
        "replicas auto\n"
        "\n"
        "# Set this if other programs share the hosts. The default is 80 %% of "
        "memory.\n"
        "# maxmemory 4gb\n"
        "\n"
        "# Set this to send Sentinel clients to a node in their own zone.\n"
        "# rack-subnets zone-a 10.0.1.0/24 zone-b 10.0.2.0/24 zone-c "
        "10.0.3.0/24\n"
        "\n"
        "# Set this if a lone node should still serve a cache, though with "
        "stale values.\n"
        "# sloppy-quorum 1\n"
        "\n"
        "# Set this if programs need keyspace events; app cannot turn them "
        "on.\n"
        "# notify-keyspace-events KEA\n"
        "\n"
        "# The PEM blocks are the CA with which each node signs its "
        "certificate.\n"
        "\n");
}

static int
write_files(const struct new_ring *ring, const struct authority *authority)
{
    struct buf text = {0}, ca = {0};
    struct folder folder;
    int code = folder_open(&folder, ring->ctl, ring->name);

    put_members(ring, &text);
    put_network(ring, &text);
    put_logins(ring, &text);
    put_behaviour(ring->ctl->is_cache, &text);
    authority_write(authority, &text);
    authority_write_public(authority, &ca);
    for (size_t i = 0; i < ARRAY_LEN(users) && code == CTL_OK; i++) {
        char name[32];

        /* No newline follows, since a Kubernetes Secret would keep it. */
        (void)snprintf(name, sizeof(name), "%s" PASSWORD_SUFFIX, users[i].name);
        code = folder_stage(&folder, name, bytes_str(ring->passwords[i]));
    }
    if (code == CTL_OK) code = folder_stage(&folder, CA_FILE, buf_bytes(&ca));
    if (code == CTL_OK)
        code = folder_stage(&folder, RING_FILE, buf_bytes(&text));
    if (code == CTL_OK) code = folder_commit(&folder);
    folder_close(&folder);
    buf_deinit(&text);
    buf_deinit(&ca);
    return code;
}

static int
create(const struct new_ring *ring)
{
    struct authority_plan plan = {.ring_name = ring->name,
                                  .names = ring->name_line.data,
                                  .seeds = ring->host_line.data};
    char why[TLS_WHY_BYTES];
    struct authority *authority = authority_new(&plan, why);
    int code;

    if (authority == NULL)
        return ctl_fail(ring->ctl, CTL_NEGATIVE, "cannot make a CA: %s", why);
    if (mkdir(ring->name, 0700) == 0) {
        code = write_files(ring, authority);
        if (code != CTL_OK) (void)rmdir(ring->name);
    } else if (errno == EEXIST) {
        code = ctl_fail(ring->ctl, CTL_NO_FILE,
                        "%s exists, and init never overwrites (to replace a "
                        "ring's secrets, use 'kula-ctl rekey')",
                        ring->name);
    } else {
        code = ctl_fail(ring->ctl, CTL_NO_FILE, "cannot create %s: %s",
                        ring->name, strerror(errno));
    }
    authority_free(authority);
    return code;
}

static void
describe(const struct new_ring *ring, struct outcome *outcome)
{
    const char *name = ring->name;

    json_text(&outcome->json, "ring", name);
    json_bool(&outcome->json, "cache", ring->ctl->is_cache);
    buf_must_printf(
        &outcome->done,
        "Wrote %s/: ring, ca.crt, and passwords for app, backup and metrics.\n"
        "%s/ring gives full access. %s\n",
        name, name,
        ring->ctl->is_cache
            ? "A full ring evicts keys. If all nodes stop, all are lost."
            : "A full ring refuses writes; for a cache, use --cache.");
    if (ring->place != NULL) {
        kubernetes_put_install(ring->place, name, &outcome->steps);
        return;
    }
    if (ring->host_count < HOSTS_USUAL)
        buf_must_printf(&outcome->warnings,
                        "A ring needs three hosts to survive the loss of "
                        "one.\n");
    buf_must_printf(
        &outcome->steps,
        "For each host, with its zone: ssh root@%s 'kula-ctl join zone-a && "
        "systemctl enable --now kula-server' <%s/ring\n"
        "kula-ctl --ring %s/ring status --wait --nodes %u\n",
        ring->hosts[0], name, name, ring->host_count);
}

int
init_run(struct ctl *ctl)
{
    struct new_ring ring = {.ctl = ctl, .hosts = ctl->words + 1};
    struct kubernetes place;
    const char *seed = place.seed;
    struct outcome outcome;
    int code;

    if (ctl->word_count < (ctl->kubernetes != NULL ? 1 : 2))
        return ctl_usage(ctl);
    ring.name = ctl->words[0];
    ring.host_count = ctl->word_count - 1;
    if (ctl->kubernetes != NULL) {
        code = check_kubernetes(ctl, &place);
        if (code != CTL_OK) return code;
        ring.place = &place;
        ring.hosts = &seed;
        ring.host_count = 1;
    }
    code = check_arguments(&ring);
    if (code != CTL_OK) return code;
    join_words(ring.hosts, ring.host_count, &ring.host_line);
    for (size_t i = 0; ring.place != NULL && i < KUBERNETES_NAMES; i++)
        buf_must_printf(&ring.name_line, "%s%s", i > 0 ? " " : "",
                        place.names[i]);
    join_words(ctl->names, ctl->name_count, &ring.name_line);
    for (size_t i = 0; i < ARRAY_LEN(users); i++)
        password_new(ring.passwords[i]);
    code = create(&ring);
    buf_deinit(&ring.host_line);
    buf_deinit(&ring.name_line);
    outcome_init(&outcome, ctl);
    describe(&ring, &outcome);
    return outcome_finish(&outcome, ctl, code);
}
