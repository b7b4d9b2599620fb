/*
 * Which connections of applications are closed in place of a quorum error, with
 * the default settings.
 */
#include "sim/stories/story.h"

#include "base/log_line.h"
#include "base/timing.h"

#include <stdio.h>

enum { NODES = 6, OUTAGE_MS = 10 * 1000, TEXT_ROOM = 256 };

#define REFUSAL "-NOQUORUM "

static struct sim *sim;
static char healthy[16], lost[16]; /* keys with and without a quorum */
static struct buf got;
static uint32_t logged_count;

static void
on_bytes(void *context, struct sim_conn *conn, struct bytes bytes)
{
    (void)context;
    (void)conn;
    buf_must_add(&got, bytes.data, bytes.size);
}

/* Two of six nodes are down. */
static void
begin(void)
{
    uint32_t owners[3];

    sim = ring_of(&SLOPPY, NODES, 1);
    owners_of(sim, NODES, "q0", owners);
    for (uint32_t i = 0; i < 2; i++)
        sim_exit(sim, owners[i] != 0 ? owners[i] : owners[2]);
    (void)sim_run_for(sim, OUTAGE_MS);
    for (uint32_t i = 0; i < 40; i++) {
        char line[TEXT_ROOM];

        (void)snprintf(line, sizeof(line), "LPOP q%u", i);
        (void)snprintf(sim_call(sim, 0, line)[0] == '-' ? lost : healthy,
                       sizeof(lost), "q%u", i);
    }
    cr_assert(healthy[0] != '\0' && lost[0] != '\0');
    sim_connect_applications(sim);
    sim_send_together(sim, true);
}

static void
end(void)
{
    buf_deinit(&got);
    sim_free(sim);
}

/* In the lines, H stands for the healthy key, and L for the lost one. */
static void
send_lines(struct sim_conn *conn, const char *lines, int64_t wait_ms)
{
    struct buf text = {0};

    for (const char *at = lines; *at != '\0'; at++) {
        if (*at == 'H' || *at == 'L') {
            buf_must_printf(&text, "%s", *at == 'H' ? healthy : lost);
        } else {
            buf_must_add(&text, at, 1);
        }
    }
    sim_send(sim, conn, buf_bytes(&text));
    buf_deinit(&text);
    (void)sim_run_for(sim, wait_ms);
}

static struct sim_conn *
connect_application(void)
{
    got.used = 0;
    return sim_connect(sim, 0, 0, NULL, NULL, on_bytes);
}

/* `wanted` has the first byte of each reply, and then x for a close. */
static void
expect_end(struct sim_conn *conn, const char *wanted, const char *lines)
{
    char kinds[TEXT_ROOM] = "";
    size_t count = 0;

    for (size_t at = 0; at < got.used;
         at += sim_reply_size(buf_rest(&got, at))) {
        kinds[count++] = got.data[at];
        cr_assert(got.data[at] != '-' ||
                  strncmp(got.data + at, REFUSAL, strlen(REFUSAL)) == 0);
    }
    if (sim_is_closed(conn)) kinds[count] = 'x';
    cr_expect(strcmp(kinds, wanted) == 0, "%s got %s", lines, kinds);
    sim_disconnect(sim, conn);
}

static void
expect(const char *lines, const char *wanted)
{
    struct sim_conn *conn = connect_application();

    send_lines(conn, lines, 1000);
    expect_end(conn, wanted, lines);
}

CASE(disconnect, only_a_lone_command_closes_its_connection)
{
    begin();
    expect("rpush L a\r\n", "x");
    expect("watch L\r\n", "x");
    expect("multi\r\nrpush L a\r\nexec\r\n", "++x");
    expect("brpop L 1\r\n", "x");
    expect("kula.view node\r\nrpush L a\r\n", "+-");

    expect("rpush L a\r\nrpush H a\r\nllen H\r\n", "-::");
    expect("rpush H a\r\nrpush L a\r\n", ":-");
    expect("rpush L a\r\nrpush L b\r\n", "--");
    expect("rpush L a\r\nping\r\n", "-+");
    expect("brpop L 1\r\nllen H\r\n", "-:");
    /* WATCH waits in the input until the first command has ended. */
    expect("rpush H a\r\nwatch L\r\n", ":-");
    expect("watch L\r\nrpush H a\r\n", "-:");
    end();
}

CASE(disconnect, a_pipeline_that_arrives_in_pieces_is_not_closed)
{
    struct sim_conn *conn;

    begin();
    conn = connect_application();
    send_lines(conn, "rpush L a\r\n", DISCONNECT_GRACE_MS / 2);
    send_lines(conn, "rpush H a\r\n", 1000);
    cr_assert(!sim_is_closed(conn));
    send_lines(conn, "rpush L a\r\n", 1000);
    expect_end(conn, "-:x", "the pieces");

    /* A client may leave during the wait. */
    conn = connect_application();
    send_lines(conn, "rpush L a\r\n", DISCONNECT_GRACE_MS / 2);
    expect_end(conn, "", "half of the wait");
    expect("rpush L a\r\n", "x");
    end();
}

CASE(disconnect, a_node_that_serves_no_key_closes_every_connection)
{
    begin();
    for (uint32_t node = 1; node < NODES; node++) {
        if (sim_node(sim, node) != NULL) sim_exit(sim, node);
    }
    (void)sim_run_for(sim, OUTAGE_MS);
    expect("rpush L a\r\nrpush H a\r\n", "x");
    expect("brpop L 1\r\nllen H\r\n", "x");
    end();
}

static void
count_closes(enum log_level level, const char *text)
{
    (void)level;
    logged_count += strstr(text, "instead of replying \"NOQUORUM ") != NULL;
}

CASE(disconnect, the_reason_is_logged_once_a_minute)
{
    begin();
    log_set_sink(count_closes);
    log_set_level(LOG_LEVEL_NOTICE);
    for (uint32_t second = 0; second < 70; second++)
        expect("rpush L a\r\n", "x");
    log_set_sink(NULL);
    cr_assert(eq(u32, logged_count, 2));
    end();
}
