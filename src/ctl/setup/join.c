/*
 * The verb join: install the ring file from standard input on this host. The
 * first run also writes a kula.conf with the few lines that differ by host.
 * It starts nothing, so it suits any service manager.
 */
#include "base/err.h"
#include "base/memory.h"
#include "config/check.h"
#include "config/line.h"
#include "config/text_file.h"
#include "ctl/setup/folder.h"
#include "ctl/setup/host_address.h"
#include "ctl/setup/host_server.h"
#include "ctl/setup/outcome.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum { PATH_ROOM = PATH_MAX + 32 };

#define MOVE_ADVICE                                                            \
    "To move this host to another ring, first stop its node and empty its "    \
    "data directory"

struct join {
    const struct ctl *ctl;
    struct ring_copy ring;
    char path[PATH_MAX]; /* of the folder; absolute */
    struct folder folder;
    struct buf config;     /* the host's kula.conf */
    struct settings *host; /* what it set before this run */
    bool is_first;         /* it has no ring-file line yet */
    bool is_other_ring;    /* the host belonged to another ring */
    bool needs_restart;    /* the installed file's CA is not in the new one */
    const char *zone;      /* NULL: not given */
    char address[CTL_HOST_MAX];
    struct outcome outcome;
};

static const char *
path_of(const struct join *join, const char *name, char out[PATH_ROOM])
{
    (void)snprintf(out, PATH_ROOM, "%s/%s", join->path, name);
    return out;
}

static void
put_ring_line(const struct join *join, const char *name, struct buf *out)
{
    char path[PATH_ROOM];

    buf_must_printf(out, "ring-file ");
    line_quote(out, bytes_str(path_of(join, name, path)));
    buf_must_printf(out, "\n");
}

/* Copy kula.conf, with its ring-file line aimed at the staged file. Return
 * false if it has no such line. */
static bool
put_staged_config(const struct join *join, struct buf *out)
{
    bool is_found = false;

    for (struct bytes rest = buf_bytes(&join->config); rest.size > 0;) {
        struct bytes line = text_file_next_line(&rest);
        struct bytes text = text_file_trim(line);
        size_t size = strlen("ring-file");

        if (text.size > size && strchr(" \t", text.data[size]) != NULL &&
            bytes_is_nocase(bytes_of(text.data, size), "ring-file")) {
            put_ring_line(join, RING_FILE FOLDER_STAGED, out);
            is_found = true;
        } else {
            buf_must_add(out, line.data, line.size);
        }
    }
    return is_found;
}

static int
open_host(struct join *join)
{
    const char *into = join->ctl->into != NULL ? join->ctl->into : HOST_FOLDER;
    struct buf staged = {0};
    char path[PATH_ROOM];
    int code;

    if ((mkdir(into, 0700) < 0 && errno != EEXIST) ||
        realpath(into, join->path) == NULL)
        return ctl_fail(join->ctl, CTL_NO_FILE, "cannot use the folder %s: %s",
                        into, strerror(errno));
    code = folder_open(&join->folder, join->ctl, join->path);
    if (code != CTL_OK) return code;
    if (!folder_read(&join->folder, HOST_FILE, &join->config) &&
        errno != ENOENT)
        return ctl_fail(join->ctl, CTL_NO_FILE, "cannot read %s: %s",
                        path_of(join, HOST_FILE, path), strerror(errno));
    host_server_load(path_of(join, HOST_FILE, path), join->host);
    join->is_first = !put_staged_config(join, &staged);
    buf_deinit(&staged);
    return CTL_OK;
}

/* A wrong file would cut this node off at its next reload. */
static int
check_same_ring(struct join *join)
{
    struct ring_copy installed = {0};
    const char *problem = NULL;
    char path[PATH_ROOM];
    int code = CTL_OK;

    if (join->is_first &&
        !settings_is_default(join->host, SETTING_RING_SEEDS)) {
        join->is_other_ring = true;
        if (join->ctl->is_forced) return CTL_OK;
        return ctl_fail(
            join->ctl, CTL_REFUSED,
            "%s has ring-seeds, so this host already belongs to a "
            "ring. To set that file aside, add --force. " MOVE_ADVICE,
            path_of(join, HOST_FILE, path));
    }
    if (!folder_has(&join->folder, RING_FILE)) return CTL_OK;
    if (ring_copy_read(&installed, NULL, path_of(join, RING_FILE, path)) !=
        CTL_OK) {
        problem = "cannot be read, so the new file may be another ring's";
    } else if (!authority_includes(join->ring.authority, installed.authority)) {
        problem = "has a CA that the new file lacks. The new one is another "
                  "ring's, or is older, or this host has missed a rekey";
    }
    /* --force does not help, because the node would refuse the file too. */
    if (installed.authority != NULL)
        code = ring_copy_check_age(&join->ring, join->ctl, &installed);
    join->needs_restart = problem != NULL;
    join->is_other_ring = problem != NULL && installed.authority != NULL &&
                          strcmp(installed.name, join->ring.name) != 0;
    ring_copy_deinit(&installed);
    if (code != CTL_OK) return code;
    if (problem == NULL || join->ctl->is_forced) return CTL_OK;
    return ctl_fail(join->ctl, CTL_REFUSED,
                    "%s %s. To replace it anyway, add --force. " MOVE_ADVICE,
                    path, problem);
}

static int
choose_address(struct join *join)
{
    char *former = settings_text(join->host, SETTING_ANNOUNCE_ADDRESS);
    bool is_given = join->is_first && join->ctl->address != NULL;
    const char *problem = NULL;

    (void)snprintf(join->address, sizeof(join->address), "%s",
                   is_given ? join->ctl->address : former);
    mem_free(former);
    if (join->is_first && join->address[0] == '\0')
        problem = host_address_find(&join->ring, join->address,
                                    &join->outcome.warnings);
    if (problem == NULL) return CTL_OK;
    return ctl_fail(join->ctl, CTL_USAGE, "%s; give its address with --address",
                    problem);
}

/* A first join can still be refused without harm. A later one may bring new
 * secrets to a ring that has run this way for months. */
static int
check_first_bus(const struct join *join)
{
    char why[HOST_ADDRESS_WHY_BYTES];

    if (!join->is_first || join->ctl->is_forced ||
        host_address_check_bus(join->ring.settings, join->address, why))
        return CTL_OK;
    return ctl_fail(join->ctl, CTL_REFUSED,
                    "%s Add --force if this host's kula.conf will set it", why);
}

/* Judge the installed files, since kula.conf may override the ring's ports. */
static void
warn_if_bus_moves(struct join *join)
{
    struct settings *installed = settings_new();
    char path[PATH_ROOM], why[HOST_ADDRESS_WHY_BYTES];

    host_server_load(path_of(join, HOST_FILE, path), installed);
    if (!host_address_check_bus(installed, join->address, why))
        buf_must_printf(&join->outcome.warnings, "From its next start, %s\n",
                        why);
    settings_free(installed);
}

/* Keep the present kula.conf under a name that no file has. */
static int
set_config_aside(struct join *join)
{
    char name[64] = HOST_FILE FOLDER_OLD;

    if (!folder_has(&join->folder, HOST_FILE)) return CTL_OK;
    for (int number = 2; folder_has(&join->folder, name); number++)
        (void)snprintf(name, sizeof(name), HOST_FILE FOLDER_OLD "%d", number);
    buf_must_printf(&join->outcome.done, "Kept the former kula.conf as %s.\n",
                    name);
    return folder_stage_as(&join->folder, name, HOST_FILE);
}

static int
stage_config(struct join *join)
{
    const char *address = join->address;
    struct buf *config = &join->config;
    int code = set_config_aside(join);

    if (code != CTL_OK) return code;
    config->used = 0;
    buf_must_printf(config, "# This host's own settings. Lines after ring-file "
                            "override the ring's.\n");
    put_ring_line(join, RING_FILE, config);
    buf_must_printf(config, "announce-address %s\nrack %s\n", address,
                    join->zone);
    if (host_address_is_loopback(address))
        buf_must_printf(config, "bind %s\nbus-bind %s\nadmin-bind %s\n",
                        address, address, address);
    return folder_stage(&join->folder, HOST_FILE, buf_bytes(config));
}

/* A node would refuse a bad file only in its log, or at its next start. */
static int
check_with_server(const struct join *join)
{
    struct buf config = {0}, messages = {0};
    int code = CTL_OK;

    (void)put_staged_config(join, &config);
    if (!host_server_accepts(buf_bytes(&config), join->path, &messages))
        code = ring_copy_refuse(join->ctl, CTL_DAMAGED,
                                "nothing changed, because kula-server refuses "
                                "the new file (ring.new) or kula.conf (stdin)",
                                buf_bytes(&messages));
    buf_deinit(&config);
    buf_deinit(&messages);
    return code;
}

static bool
is_ignored(const struct join *join, enum setting id, const char *wanted)
{
    return !join->is_first && wanted != NULL &&
           !settings_text_is(join->host, id, bytes_str(wanted));
}

static void
warn_if_ignored(struct join *join, enum setting id, const char *wanted)
{
    if (!is_ignored(join, id, wanted)) return;
    buf_must_printf(&join->outcome.warnings,
                    "Only a first join sets %s. To make it %s, edit "
                    "%s/kula.conf and restart the node.\n",
                    settings_name(id), wanted, join->path);
}

static void
add_warnings(struct join *join)
{
    struct bytes address = bytes_str(join->address);
    struct stat folder;

    if (join->is_other_ring)
        buf_must_printf(&join->outcome.warnings, MOVE_ADVICE
                        ". With its old data, it cannot join that ring.\n");
    warn_if_bus_moves(join);
    ring_copy_warn(&join->ring, &join->outcome.warnings);
    warn_if_ignored(join, SETTING_RACK, join->zone);
    warn_if_ignored(join, SETTING_ANNOUNCE_ADDRESS, join->ctl->address);
    if (address.size > 0 && !authority_permits(join->ring.authority, address))
        buf_must_printf(&join->outcome.warnings,
                        "The ring's CA cannot sign %s. Announce an IP address, "
                        "or add its domain to tls-names and rekey.\n",
                        join->address);
    if (join->is_first && strcmp(join->path, HOST_FOLDER) == 0 &&
        fstat(join->folder.fd, &folder) == 0 && folder.st_uid == 0)
        buf_must_printf(&join->outcome.warnings,
                        "Only root can read the files. For the service, run: "
                        "chown -R kula:kula " HOST_FOLDER "\n");
}

static void
describe(struct join *join)
{
    struct outcome *outcome = &join->outcome;
    char *rack = settings_text(join->host, SETTING_RACK);
    const char *zone = join->is_first ? join->zone : rack;
    bool is_service = strcmp(join->path, HOST_FOLDER) == 0;

    json_text(&outcome->json, "ring", join->ring.name);
    json_text(&outcome->json, "address", join->address);
    json_text(&outcome->json, "zone", zone);
    json_bool(&outcome->json, "first", join->is_first);
    buf_must_printf(&outcome->done, "%s ring %s for %s in %s.\n",
                    join->is_first ? "Installed" : "Updated", join->ring.name,
                    join->address[0] != '\0' ? join->address : "this host",
                    zone[0] != '\0' ? zone : "no zone");
    if (is_service && join->is_first) {
        buf_must_printf(&outcome->steps,
                        "systemctl enable --now kula-server, or restart it if "
                        "it runs\n");
    } else if (is_ignored(join, SETTING_RACK, join->zone) ||
               is_ignored(join, SETTING_ANNOUNCE_ADDRESS, join->ctl->address)) {
        buf_must_printf(&outcome->steps,
                        "Edit kula.conf, and restart the node.\n");
    } else if (join->needs_restart && !join->is_first) {
        buf_must_printf(&outcome->steps, "%s\n",
                        is_service ? "systemctl restart kula-server"
                                   : "Restart the node.");
    } else if (is_service) {
        buf_must_printf(&outcome->steps, "systemctl reload kula-server\n");
    } else if (join->is_first) {
        buf_must_printf(&outcome->steps, "kula-server %s/kula.conf --dir %s\n",
                        join->path, join->path);
    } else {
        buf_must_printf(&outcome->steps, "Send SIGHUP to the node.\n");
    }
    mem_free(rack);
    add_warnings(join);
}

static int
install(struct join *join)
{
    const struct ctl *ctl = join->ctl;
    int code = ring_copy_read(&join->ring, ctl, "-");

    if (code == CTL_OK) code = open_host(join);
    if (code != CTL_OK) return code;
    if (join->is_first && join->zone == NULL)
        return ctl_fail(ctl, CTL_USAGE,
                        "this host has not joined yet, so name its zone, as in "
                        "'kula-ctl join zone-a'");
    code = check_same_ring(join);
    if (code == CTL_OK) code = choose_address(join);
    if (code == CTL_OK) code = check_first_bus(join);
    if (code == CTL_OK)
        code =
            folder_stage(&join->folder, RING_FILE, buf_bytes(&join->ring.text));
    if (code == CTL_OK && join->is_first) code = stage_config(join);
    if (code == CTL_OK) code = check_with_server(join);
    if (code == CTL_OK) code = folder_commit(&join->folder);
    if (code == CTL_OK) describe(join);
    return code;
}

static int
check_arguments(const struct ctl *ctl, const char *zone)
{
    char why[SETTING_WHY_BYTES];

    if (ctl->word_count > 1) return ctl_usage(ctl);
    if (zone != NULL && host_address_is_numeric(zone))
        return ctl_fail(ctl, CTL_USAGE,
                        "join takes this host's zone, not an address "
                        "('kula-ctl help join' has examples)");
    if (zone != NULL && check_name(bytes_str(zone), why) != ERR_OK)
        return ctl_fail(ctl, CTL_USAGE, "the zone: %s", why);
    if (ctl->address != NULL &&
        (!authority_is_name(bytes_str(ctl->address)) || *ctl->address == '*'))
        return ctl_fail(ctl, CTL_USAGE,
                        "--address takes an IP address or a host name, without "
                        "a port");
    if (isatty(STDIN_FILENO))
        return ctl_fail(ctl, CTL_USAGE,
                        "give the ring file on standard input, as in "
                        "'kula-ctl join zone-a <shop/ring'");
    return CTL_OK;
}

int
join_run(struct ctl *ctl)
{
    struct join join = {.ctl = ctl,
                        .folder.fd = -1,
                        .zone = ctl->word_count > 0 ? ctl->words[0] : NULL};
    int code = check_arguments(ctl, join.zone);

    if (code != CTL_OK) return code;
    join.host = settings_new();
    outcome_init(&join.outcome, ctl);
    code = outcome_finish(&join.outcome, ctl, install(&join));
    folder_close(&join.folder);
    ring_copy_deinit(&join.ring);
    settings_free(join.host);
    buf_deinit(&join.config);
    return code;
}
