/*
 * TCP has no SO_PEERCRED. Instead, this looks up the socket whose two ends are
 * those of our own, reversed.
 */
#include "system/os/net/socket_owner.h"

#include "system/os/disk/small_file.h"
#include "system/os/net/socket.h"

#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

/* What the kernel shows for an account that our user namespace lacks. */
enum { OVERFLOW_UID = 65534 };

struct end {
    struct in6_addr address; /* IPv4 is mapped */
    uint16_t port;           /* in network order */
};

struct row {
    unsigned long state, uid, inode;
};

static bool
read_end(int fd, bool is_own, struct end *end)
{
    union socket_end name;
    socklen_t size = sizeof(name);

    memset(&name, 0, sizeof(name));
    if ((is_own ? getsockname(fd, &name.any, &size)
                : getpeername(fd, &name.any, &size)) != 0)
        return false;
    if (name.any.sa_family == AF_INET6) {
        *end = (struct end){name.v6.sin6_addr, name.v6.sin6_port};
        return true;
    }
    *end = (struct end){.port = name.v4.sin_port};
    end->address.s6_addr32[2] = htonl(0xffff);
    end->address.s6_addr32[3] = name.v4.sin_addr.s_addr;
    return name.any.sa_family == AF_INET;
}

static bool
read_ends(int fd, struct end *own, struct end *peer)
{
    return read_end(fd, true, own) && read_end(fd, false, peer);
}

static bool
maps_all_accounts(void)
{
    char map[128];

    return small_file_peek("/proc/self/uid_map", map, sizeof(map)) &&
           strstr(map, " 4294967295") != NULL;
}

/* A lookup can also find a listener. A socket that no process holds has no
 * inode, and may show root as its owner. */
static enum socket_owner
owner_of(const struct row *row)
{
    if (row->state != TCP_ESTABLISHED || row->inode == 0)
        return SOCKET_OWNER_UNKNOWN;
    if (row->uid != geteuid()) return SOCKET_OWNER_OTHER;
    return row->uid != OVERFLOW_UID || maps_all_accounts()
               ? SOCKET_OWNER_SELF
               : SOCKET_OWNER_UNKNOWN;
}

/* ---- sock_diag ---- */

static bool
ask_kernel(int diag_fd, const struct end *local, const struct end *remote,
           struct row *row)
{
    bool is_v4 = IN6_IS_ADDR_V4MAPPED(&local->address);
    size_t size = is_v4 ? 4 : 16;
    struct {
        struct nlmsghdr header;
        struct inet_diag_req_v2 body;
    } request = {
        {.nlmsg_len = sizeof(request),
         .nlmsg_type = SOCK_DIAG_BY_FAMILY,
         .nlmsg_flags = NLM_F_REQUEST},
        {.sdiag_family = is_v4 ? AF_INET : AF_INET6,
         .sdiag_protocol = IPPROTO_TCP,
         .id = {.idiag_sport = local->port,
                .idiag_dport = remote->port,
                .idiag_cookie = {INET_DIAG_NOCOOKIE, INET_DIAG_NOCOOKIE}}},
    };
    struct {
        struct nlmsghdr header;
        struct inet_diag_msg body;
    } answer;

    memcpy(request.body.id.idiag_src, local->address.s6_addr + 16 - size, size);
    memcpy(request.body.id.idiag_dst, remote->address.s6_addr + 16 - size,
           size);
    /* The kernel answers during the send. */
    if (send(diag_fd, &request, sizeof(request), 0) < 0 ||
        recv(diag_fd, &answer, sizeof(answer), MSG_DONTWAIT) !=
            (ssize_t)sizeof(answer) ||
        answer.header.nlmsg_type != SOCK_DIAG_BY_FAMILY)
        return false;
    *row = (struct row){answer.body.idiag_state, answer.body.idiag_uid,
                        answer.body.idiag_inode};
    return true;
}

enum socket_owner
socket_owner(int fd)
{
    struct row row = {0}, own_row;
    struct end own, peer;
    bool is_answered;
    int diag_fd;

    if (!read_ends(fd, &own, &peer)) return SOCKET_OWNER_UNKNOWN;
    diag_fd = socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC, NETLINK_SOCK_DIAG);
    if (diag_fd < 0) return socket_owner_from_proc(fd);
    /* A kernel without tcp_diag finds no socket, not even our own. */
    is_answered = ask_kernel(diag_fd, &peer, &own, &row) ||
                  ask_kernel(diag_fd, &own, &peer, &own_row);
    (void)close(diag_fd);
    return is_answered ? owner_of(&row) : socket_owner_from_proc(fd);
}

/* ---- /proc ---- */

enum { END_TEXT_BYTES = 40 };

static void
format_end(const struct end *end, bool is_v4, char out[END_TEXT_BYTES])
{
    const uint32_t *words = end->address.s6_addr32;
    unsigned port = ntohs(end->port);

    if (is_v4)
        (void)snprintf(out, END_TEXT_BYTES, "%08X:%04X", words[3], port);
    else
        (void)snprintf(out, END_TEXT_BYTES, "%08X%08X%08X%08X:%04X", words[0],
                       words[1], words[2], words[3], port);
}

static enum socket_owner
search_table(const struct end *local, const struct end *remote, bool is_v4)
{
    enum { LOCAL = 1, REMOTE, STATE, UID = 7, INODE = 9, COLUMNS };
    FILE *table =
        fopen(is_v4 ? "/proc/self/net/tcp" : "/proc/self/net/tcp6", "re");
    char local_text[END_TEXT_BYTES], remote_text[END_TEXT_BYTES], line[512];
    enum socket_owner owner = SOCKET_OWNER_UNKNOWN;

    if (table == NULL) return owner;
    format_end(local, is_v4, local_text);
    format_end(remote, is_v4, remote_text);
    while (owner == SOCKET_OWNER_UNKNOWN &&
           fgets(line, sizeof(line), table) != NULL) {
        char *columns[COLUMNS], *rest = line;

        for (uint32_t i = 0; i < COLUMNS; i++)
            columns[i] = strtok_r(rest, " ", &rest);
        if (columns[INODE] != NULL && strcmp(columns[LOCAL], local_text) == 0 &&
            strcmp(columns[REMOTE], remote_text) == 0)
            owner = owner_of(&(struct row){strtoul(columns[STATE], NULL, 16),
                                           strtoul(columns[UID], NULL, 10),
                                           strtoul(columns[INODE], NULL, 10)});
    }
    (void)fclose(table);
    return owner;
}

enum socket_owner
socket_owner_from_proc(int fd)
{
    enum socket_owner owner = SOCKET_OWNER_UNKNOWN;
    struct end own, peer;

    if (!read_ends(fd, &own, &peer)) return owner;
    if (IN6_IS_ADDR_V4MAPPED(&peer.address))
        owner = search_table(&peer, &own, true);
    /* An IPv6 socket can have an IPv4 connection. */
    return owner != SOCKET_OWNER_UNKNOWN ? owner
                                         : search_table(&peer, &own, false);
}

bool
socket_owner_ends(int fd, bool is_caller, uint8_t out[2 * SOCKET_END_BYTES])
{
    struct end ends[2];

    if (!read_ends(fd, &ends[!is_caller], &ends[is_caller])) return false;
    for (uint32_t i = 0; i < 2; i++, out += SOCKET_END_BYTES) {
        memcpy(out, &ends[i].address, sizeof(ends[i].address));
        memcpy(out + sizeof(ends[i].address), &ends[i].port,
               sizeof(ends[i].port));
    }
    return true;
}
