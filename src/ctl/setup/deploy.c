/*
 * The verb deploy: give a folder's ring file to all members over ssh, and
 * restart them if asked. It changes nothing in the folder, and every step can
 * be repeated.
 */
#include "config/text_file.h"
#include "ctl/setup/deploy_ring.h"
#include "ctl/setup/kubernetes.h"
#include "ctl/setup/outcome.h"
#include "ctl/setup/remote.h"
#include "ctl/setup/ring_diff.h"

#include <limits.h>
#include <stdarg.h>
#include <stdio.h>

enum { RESTART_WAIT_S = 3600 };

struct deploy {
    const struct ctl *ctl;
    char path[PATH_MAX]; /* of the ring file */
    struct deploy_ring ring;
    bool is_outage;            /* the restarts will interrupt all clients */
    struct buf warnings;       /* lines */
    char error[CTL_ERROR_MAX]; /* why it has failed in the end, or "" */
};

static void say(const struct deploy *deploy, const char *format, ...)
    PRINTF_LIKE(2, 3);

static void
say(const struct deploy *deploy, const char *format, ...)
{
    va_list arguments;

    if (deploy->ctl->is_json) return;
    va_start(arguments, format);
    (void)vprintf(format, arguments);
    va_end(arguments);
    (void)fflush(stdout);
}

static void
say_lines(const struct deploy *deploy, const char *prefix, struct bytes lines)
{
    while (lines.size > 0) {
        struct bytes line = text_file_next_line(&lines);

        say(deploy, "%s%.*s", prefix, (int)line.size, line.data);
    }
}

static bool
can_serve(const struct deploy_host *host)
{
    return host->is_target && host->error.used == 0;
}

static void
say_error(const struct deploy *deploy, const struct deploy_host *host)
{
    say(deploy, "%s: FAILED: %.*s\n", host->destination, (int)host->error.used,
        host->error.data);
}

/* ---- the plan ---- */

static void
say_changes(const struct deploy *deploy, struct bytes changes)
{
    say(deploy, ":\n");
    if (changes.size == 0) say(deploy, "    no changes\n");
    say_lines(deploy, "    ", changes);
}

/* Neighbours with the same changes share one list. Return the hosts' number. */
static uint32_t
say_targets(const struct deploy *deploy)
{
    const struct deploy_ring *ring = &deploy->ring;
    struct buf last = {0};
    uint32_t count = 0;

    for (uint32_t i = 0; i < ring->host_count; i++) {
        struct buf changes = {0};

        if (!can_serve(ring->hosts[i])) continue;
        ring_diff(&ring->hosts[i]->installed, &ring->file, &changes);
        if (count > 0 && !bytes_equal(buf_bytes(&changes), buf_bytes(&last)))
            say_changes(deploy, buf_bytes(&last));
        else if (count > 0)
            say(deploy, ", ");
        say(deploy, "%s", ring->hosts[i]->destination);
        buf_deinit(&last);
        last = changes;
        count++;
    }
    if (count > 0) say_changes(deploy, buf_bytes(&last));
    buf_deinit(&last);
    return count;
}

static uint32_t
say_plan(const struct deploy *deploy)
{
    const struct deploy_ring *ring = &deploy->ring;
    uint32_t count = say_targets(deploy);

    for (uint32_t i = 0; i < ring->host_count; i++) {
        if (ring->hosts[i]->error.used > 0 &&
            (ring->hosts[i]->is_target || count == 0))
            say_error(deploy, ring->hosts[i]);
        else if (count == 0 && ring->hosts[i]->silence.used > 0)
            say(deploy, "%s: its node does not answer: %.*s\n",
                ring->hosts[i]->destination, (int)ring->hosts[i]->silence.used,
                ring->hosts[i]->silence.data);
    }
    for (uint32_t i = 0; i < ring->member_count; i++) {
        if (!ring->members[i].is_live && deploy->ctl->word_count == 1)
            say(deploy,
                "%s: skipped, because node %lld is down or cut off. It gets "
                "the file only if you name it.\n",
                ring->members[i].host, (long long)ring->members[i].number);
    }
    return count;
}

/* One host with a newer file shows that this one is old for all. */
static int
check_age(const struct deploy *deploy)
{
    const struct deploy_ring *ring = &deploy->ring;
    const struct ring_copy *newest = &ring->file;

    for (uint32_t i = 0; i < ring->host_count; i++) {
        const struct deploy_host *host = ring->hosts[i];

        if (can_serve(host) &&
            host->installed.file->serial > newest->file->serial)
            newest = &host->installed;
    }
    return ring_copy_check_age(&ring->file, deploy->ctl, newest);
}

static int
plan_restarts(struct deploy *deploy)
{
    enum deploy_restart cost = deploy_ring_judge_restart(&deploy->ring);

    deploy->is_outage = cost == DEPLOY_WITH_OUTAGE;
    if (deploy->is_outage)
        buf_must_printf(&deploy->warnings,
                        "This ring is too small to spare a node. Clients will "
                        "see an outage during each restart. The commit log "
                        "keeps the keys.\n");
    if (cost != DEPLOY_WITH_LOSS) return CTL_OK;
    (void)snprintf(
        deploy->error, sizeof(deploy->error),
        "nothing changed: this ring is too small to spare a node, "
        "and without a commit log a restart can lose keys. To accept "
        "that, deploy without --restart, and run 'systemctl restart "
        "kula-server' on every host at once");
    return CTL_REFUSED;
}

/* Say what to try if no host can get the file. */
static const char *
explain_no_target(const struct deploy *deploy)
{
    if (deploy->ctl->word_count > 1) return "each named host has failed";
    for (uint32_t i = 0; i < deploy->ring.host_count; i++) {
        if (deploy->ring.hosts[i]->error.used == 0)
            return "no host with a live member was reached. If the nodes are "
                   "down, or ssh knows the hosts by other names, name them "
                   "after the folder";
    }
    return "each host has failed. If ssh knows the hosts by other names, name "
           "them after the folder";
}

static int
confirm(const struct deploy *deploy, uint32_t count)
{
    char question[PATH_MAX + 100];

    (void)snprintf(question, sizeof(question), "Deploy %s to %u host%s%s?",
                   deploy->path, count, count == 1 ? "" : "s",
                   deploy->is_outage ? ", and restart each, with an outage"
                   : deploy->ctl->is_restarting ? ", and restart each in turn"
                                                : "");
    return ctl_confirm(deploy->ctl, question);
}

/* ---- the changes ---- */

static void
list_missing(const struct deploy_ring *ring, struct buf *out)
{
    for (uint32_t i = 0; i < ring->member_count; i++) {
        if (!ring->members[i].has_loaded)
            buf_must_printf(out, "%snode %lld (%s)", out->used > 0 ? ", " : "",
                            (long long)ring->members[i].number,
                            ring->members[i].host);
    }
    if (out->used > 0) return;
    for (uint32_t i = 0; i < ring->host_count; i++) {
        if (ring->hosts[i]->is_target && !ring->hosts[i]->has_loaded)
            buf_must_printf(out, "%s%s", out->used > 0 ? ", " : "",
                            ring->hosts[i]->destination);
    }
    if (ring->member_count == 0 && out->used == 0)
        buf_must_printf(out, "the other members");
}

static int
install(struct deploy *deploy)
{
    struct deploy_ring *ring = &deploy->ring;
    struct buf missing = {0};

    for (uint32_t i = 0; i < ring->host_count; i++) {
        struct deploy_host *host = ring->hosts[i];
        size_t known = deploy->warnings.used;

        if (!can_serve(host)) continue;
        deploy_host_install(host, &ring->file, &deploy->warnings);
        if (deploy->warnings.used > known)
            say_lines(deploy, "Warning: ",
                      bytes_of(deploy->warnings.data + known,
                               deploy->warnings.used - known));
        if (host->has_loaded) {
            say(deploy, "%s: loaded\n", host->destination);
        } else {
            say_error(deploy, host);
        }
    }
    deploy_ring_confirm(ring);
    list_missing(ring, &missing);
    if (missing.used == 0) return CTL_OK;
    (void)snprintf(
        deploy->error, sizeof(deploy->error),
        "%sthe file is not known to be loaded by %.*s",
        deploy->ctl->is_restarting ? "nothing was restarted, because " : "",
        (int)missing.used, missing.data);
    buf_deinit(&missing);
    return CTL_TIMED_OUT;
}

static int
restart(struct deploy *deploy)
{
    const struct ctl *ctl = deploy->ctl;
    int64_t wait_s = ctl->wait_ms < 0 || ctl->is_wait_plain
                         ? RESTART_WAIT_S
                         : ctl->wait_ms / 1000;

    for (uint32_t i = 0; i < deploy->ring.host_count; i++) {
        struct deploy_host *host = deploy->ring.hosts[i];

        if (!host->has_loaded) continue;
        say(deploy, "%s: restarting\n", host->destination);
        deploy_host_restart(host, wait_s, deploy->is_outage);
        if (host->is_restarted) continue;
        say_error(deploy, host);
        (void)snprintf(deploy->error, sizeof(deploy->error),
                       "all members have the file, but the restarts stopped at "
                       "%s; see 'kula-ctl status'",
                       host->destination);
        return CTL_NEGATIVE;
    }
    return CTL_OK;
}

/* ---- the result ---- */

static void
json_host(const struct deploy *deploy, const struct deploy_host *host,
          struct json *json)
{
    struct buf changes = {0};

    if (host->installed.authority != NULL)
        ring_diff(&host->installed, &deploy->ring.file, &changes);
    json_open(json, NULL, '{');
    json_text(json, "destination", host->destination);
    outcome_put_array(json, "changes", buf_bytes(&changes));
    json_bool(json, "loaded", host->has_loaded);
    json_bool(json, "restarted", host->is_restarted);
    if (host->error.used > 0)
        json_bytes(json, "error", buf_bytes(&host->error));
    json_close(json, '}');
    buf_deinit(&changes);
}

static void
write_json(const struct deploy *deploy, struct buf *out)
{
    const struct deploy_ring *ring = &deploy->ring;
    struct json json;

    json_begin(&json, out, "deploy");
    json_bool(&json, "ok", deploy->error[0] == '\0');
    if (deploy->error[0] != '\0') json_text(&json, "error", deploy->error);
    json_text(&json, "ring", ring->file.name);
    json_text(&json, "ring_file", ring->file.file->digest);
    json_bool(&json, "dry_run", deploy->ctl->is_dry_run);
    json_open(&json, "hosts", '[');
    for (uint32_t i = 0; i < ring->host_count; i++) {
        if (ring->hosts[i]->is_target || ring->member_count == 0)
            json_host(deploy, ring->hosts[i], &json);
    }
    json_close(&json, ']');
    json_open(&json, "members", '[');
    for (uint32_t i = 0; i < ring->member_count; i++) {
        json_open(&json, NULL, '{');
        json_int(&json, "number", ring->members[i].number);
        json_text(&json, "host", ring->members[i].host);
        json_bool(&json, "live", ring->members[i].is_live);
        json_bool(&json, "loaded", ring->members[i].has_loaded);
        json_close(&json, '}');
    }
    json_close(&json, ']');
    outcome_put_array(&json, "warnings", buf_bytes(&deploy->warnings));
    json_finish(&json);
}

static int
report(const struct deploy *deploy, int code)
{
    struct buf out = {0};

    if (code != CTL_OK) {
        fprintf(stderr, "kula-ctl: %s\n", deploy->error);
    } else if (!deploy->ctl->is_dry_run) {
        say(deploy, "Every member has loaded %s. %s\n", deploy->path,
            deploy->ctl->is_restarting
                ? "The restarts are done."
                : "'kula-ctl status' names any edit that needs a restart.");
    }
    if (deploy->ctl->is_json) write_json(deploy, &out);
    ctl_print(&out);
    return code;
}

static int
run(struct deploy *deploy)
{
    const struct ctl *ctl = deploy->ctl;
    uint32_t count;
    int code;

    deploy_ring_survey(&deploy->ring, ctl->words + 1, ctl->word_count - 1);
    code = check_age(deploy);
    if (code != CTL_OK) return code;
    count = say_plan(deploy);
    ring_copy_warn(&deploy->ring.file, &deploy->warnings);
    if (ctl->is_restarting) code = plan_restarts(deploy);
    say_lines(deploy, "Warning: ", buf_bytes(&deploy->warnings));
    if (count == 0) {
        (void)snprintf(deploy->error, sizeof(deploy->error),
                       "nothing changed: %s", explain_no_target(deploy));
        return report(deploy, CTL_NO_CONNECTION);
    }
    if (ctl->is_dry_run || code != CTL_OK) return report(deploy, code);
    code = confirm(deploy, count);
    if (code != CTL_OK) return code;
    code = install(deploy);
    if (code == CTL_OK && ctl->is_restarting) code = restart(deploy);
    return report(deploy, code);
}

/* The seed is a name in a cluster, where there is no host for ssh. */
static int
refuse_kubernetes(const struct deploy *deploy)
{
    const struct ring_copy *file = &deploy->ring.file;
    struct kubernetes place;
    struct buf steps = {0};
    int code;

    if (!kubernetes_of(&place, file)) return CTL_OK;
    kubernetes_put_update(&place, file->name, deploy->ctl->words[0], false,
                          &steps);
    code = ring_copy_refuse(deploy->ctl, CTL_USAGE,
                            "this ring runs on Kubernetes; update its Secret",
                            buf_bytes(&steps));
    buf_deinit(&steps);
    return code;
}

int
deploy_run(struct ctl *ctl)
{
    struct deploy deploy = {.ctl = ctl};
    size_t size;
    int code;

    if (ctl->word_count < 1 || ctl->words[0][0] == '\0') return ctl_usage(ctl);
    for (uint32_t i = 1; i < ctl->word_count; i++) {
        if (!remote_is_destination(ctl->words[i]))
            return ctl_fail(ctl, CTL_USAGE,
                            "'%s' is no destination for ssh; give HOST or "
                            "USER@HOST, and ssh's options in KULA_SSH",
                            ctl->words[i]);
    }
    size = strlen(ctl->words[0]);
    (void)snprintf(deploy.path, sizeof(deploy.path), "%s%s" RING_FILE,
                   ctl->words[0], ctl->words[0][size - 1] == '/' ? "" : "/");
    code = ring_copy_read(&deploy.ring.file, ctl, deploy.path);
    if (code == CTL_OK) code = refuse_kubernetes(&deploy);
    if (code == CTL_OK) code = run(&deploy);
    deploy_ring_deinit(&deploy.ring);
    buf_deinit(&deploy.warnings);
    return code;
}
