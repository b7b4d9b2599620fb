#include "ctl/setup/ring_option.h"

#include "base/compare.h"
#include "base/memory.h"
#include "ctl/peer.h"
#include "ctl/setup/host_server.h"
#include "ctl/setup/ring_copy.h"
#include "ctl/wait.h"

#include <stdio.h>
#include <unistd.h>

enum { SEED_TIMEOUT_MS = 2000 };

/* Worst first. If no seed serves, the user sees the most telling failure. */
enum answer {
    ANSWER_NONE,
    ANSWER_BAD_TLS,
    ANSWER_REFUSES,
    ANSWER_NOT_READY,
    ANSWER_SERVES,
};

static bool
needs_ring(const struct ctl *ctl)
{
    int (*run)(struct ctl *) = ctl->verb->run;

    if (run == restore_run || run == import_run) return !ctl->is_dry_run;
    return run != init_run && run != join_run && run != rekey_run &&
           run != deploy_run && run != adduser_run && run != log_run &&
           run != demo_run && run != help_run && !ctl->is_relayed;
}

static bool
is_about_one_node(const struct ctl *ctl)
{
    return ctl->verb->run == ready_run ||
           (ctl->verb->run == safe_to_stop_run && ctl->word_count == 0);
}

static bool
has_own_settings(const struct ctl *ctl)
{
    const struct ctl_tls *tls = &ctl->tls;

    return ctl->has_host || ctl->has_port || ctl->has_scheme ||
           ctl->socket_path != NULL || ctl->user != NULL ||
           ctl->password != NULL || tls->is_on || tls->ca_file != NULL ||
           tls->ca_directory != NULL || tls->cert_file != NULL;
}

static void
take_port(struct ctl *ctl, const struct settings *settings)
{
    int64_t plain = settings_int(settings, SETTING_PORT);
    int64_t secure = settings_int(settings, SETTING_TLS_PORT);

    if (!ctl->has_scheme && secure != 0 &&
        !(ctl->has_port && ctl->port == plain))
        ctl->tls.is_on = true;
    if (!ctl->has_port)
        ctl->port =
            (uint16_t)((ctl->tls.is_on && secure != 0) || plain == 0 ? secure
                                                                     : plain);
}

static void
take_trust(struct ctl *ctl, struct ring_copy *ring)
{
    /* During a rekey, a thief of the previous CA must not get the password. */
    authority_drop_previous(ring->authority);
    ctl->tls.authority = ctl->ring_authority = ring->authority;
    ring->authority = NULL;
    /* Nodes with certificate files have them from another CA. */
    ctl->ring_ca_file = settings_text(ring->settings, SETTING_TLS_CA_CERT_FILE);
    if (ctl->tls.ca_file == NULL && ctl->tls.ca_directory == NULL &&
        !settings_is_default(ring->settings, SETTING_TLS_CERT_FILE) &&
        access(ctl->ring_ca_file, R_OK) == 0)
        ctl->tls.ca_file = ctl->ring_ca_file;
}

static void
take_login(struct ctl *ctl, const struct ring_copy *ring, const char *path)
{
    if (ctl->password != NULL ||
        (ctl->user != NULL && strcmp(ctl->user, "default") != 0) ||
        settings_is_default(ring->settings, SETTING_REQUIREPASS))
        return;
    ctl->password = settings_text(ring->settings, SETTING_REQUIREPASS);
    ctl->ring_path = path;
    ctl->is_password_for_tls =
        settings_int(ring->settings, SETTING_TLS_PORT) != 0;
}

static void
set_host(struct ctl *ctl, struct bytes host)
{
    (void)snprintf(ctl->host, sizeof(ctl->host), "%.*s", (int)host.size,
                   host.data);
    memcpy(ctl->tls.first_host, ctl->host, sizeof(ctl->host));
}

static enum answer
try_seed(struct ctl *ctl, const char *seed)
{
    enum answer answer = ANSWER_NONE;
    struct peer peer;

    set_host(ctl, bytes_str(seed));
    if (peer_open(
            &peer, ctl, ctl->host, ctl->port,
            (int64_t)min_u64((uint64_t)ctl->timeout_ms, SEED_TIMEOUT_MS))) {
        freeReplyObject(peer_call(&peer, 1, (const char *[]){"PING"}));
        /* A user may lack the permission for PING. */
        answer = peer.code == CTL_OK || peer.code == CTL_NO_AUTH
                     ? ANSWER_SERVES
                     : ANSWER_NOT_READY;
    } else if (peer.code == CTL_NO_AUTH) {
        answer = ANSWER_REFUSES;
    } else if (strstr(peer.error, "certificate") != NULL) {
        answer = ANSWER_BAD_TLS;
    }
    peer_close(&peer);
    return answer;
}

/* A failure is left to the verb, which reports it in its own way. */
static void
choose_seed(struct ctl *ctl, const struct ring_copy *ring)
{
    int64_t deadline_ms = wait_now_ms() + ctl->wait_ms, due_ms = 0, left_ms;
    enum answer best = ANSWER_NONE;
    uint32_t chosen = 0;

    for (;;) {
        for (uint32_t i = 0; i < ring->seed_count && best < ANSWER_SERVES;
             i++) {
            enum answer answer = try_seed(ctl, ring->seeds[i]);

            if (answer <= best) continue;
            best = answer;
            chosen = i;
        }
        if (best >= ANSWER_REFUSES || !wait_pause(deadline_ms)) break;
        wait_explain(&due_ms, "no seed of ring %s answers", ring->name);
    }
    left_ms = deadline_ms - wait_now_ms();
    if (ctl->wait_ms > 0) ctl->wait_ms = left_ms > 0 ? left_ms : 0;
    set_host(ctl, bytes_str(ring->seeds[chosen]));
    /* rekey --finish --force needs no answer, and has its own warning. */
    if (ctl->is_finishing && ctl->is_forced) return;
    if (best == ANSWER_NONE && ring->seed_count > 1)
        fprintf(stderr, "kula-ctl: none of the %u seeds of ring %s answers\n",
                ring->seed_count, ring->name);
    if (best == ANSWER_BAD_TLS && ctl->tls.ca_file == NULL &&
        ctl->tls.ca_directory == NULL)
        fprintf(stderr,
                "kula-ctl: no seed has a valid certificate from the CA in %s. "
                "Check that it is this ring's current file. After a rekey, use "
                "ring.old until the nodes have the new one\n",
                strcmp(ctl->ring, "-") == 0 ? "stdin" : ctl->ring);
}

/* The default host, 127.0.0.1, is right unless `bind` names an address. */
static void
choose_bound_host(struct ctl *ctl, const struct settings *settings)
{
    struct buf line = {0};
    const char *first;
    size_t size;

    settings_show(settings, SETTING_BIND, &line);
    buf_must_add(&line, "", 1);
    first = line.data + (line.data[0] == '-');
    size = strcspn(first, " ");
    if (size > 0 && memchr(first, '*', size) == NULL &&
        !bytes_equal(bytes_of(first, size), BYTES_LIT("0.0.0.0")))
        set_host(ctl, bytes_of(first, size));
    buf_deinit(&line);
}

static int
take_file(struct ctl *ctl)
{
    bool is_local = ctl->ring == NULL;
    bool has_node = ctl->has_host || ctl->socket_path != NULL;
    const char *path = is_local ? HOST_FOLDER "/" RING_FILE : ctl->ring;
    struct ring_copy ring = {0};
    int code;

    if (is_local && (has_own_settings(ctl) || access(path, R_OK) != 0))
        return CTL_OK;
    if (!is_local && !has_node && is_about_one_node(ctl))
        return ctl_fail(ctl, CTL_USAGE,
                        "%s is about one node, so name its host with -h",
                        ctl->verb->name);
    code = ring_copy_read(&ring, ctl, path);
    if (code == CTL_OK) {
        if (is_local) {
            host_server_load(HOST_FOLDER "/" HOST_FILE, ring.settings);
            choose_bound_host(ctl, ring.settings);
        } else {
            ctl->ring_digest =
                mem_must_text(ring.file->digest, strlen(ring.file->digest));
        }
        take_port(ctl, ring.settings);
        take_trust(ctl, &ring);
        take_login(ctl, &ring, path);
        if (!is_local && !has_node) choose_seed(ctl, &ring);
    }
    ring_copy_deinit(&ring);
    return code;
}

int
ring_option_apply(struct ctl *ctl)
{
    return needs_ring(ctl) ? take_file(ctl) : CTL_OK;
}

int
ring_option_impose(struct ctl *ctl, const char *path)
{
    mem_free(ctl->user);
    mem_free(ctl->password);
    ctl->user = ctl->password = NULL;
    ctl->may_be_user = false;
    ctl->ring = path;
    return take_file(ctl);
}
