#include "system/admin/access.h"

#include "system/os/net/socket.h"

#include <openssl/evp.h>
#include <strings.h>

/* Return what follows the scheme, or NULL if the header has another one. */
static const char *
after_scheme(const char *header, const char *scheme)
{
    size_t size = strlen(scheme);

    if (strncasecmp(header, scheme, size) != 0 || header[size] != ' ')
        return NULL;
    return header + size + strspn(header + size, " ");
}

static bool
decode_base64(const char *text, struct buf *out)
{
    size_t size = strlen(text), digits = strcspn(text, "=");

    if (size == 0 || digits + strspn(text + digits, "=") != size) return false;
    buf_must_reserve(out, size);
    if (EVP_DecodeBlock((uint8_t *)out->data + out->used, (const uint8_t *)text,
                        (int)size) != (int)((size + 3) / 4 * 3))
        return false;
    out->used += digits * 3 / 4; /* OpenSSL decodes the padding as zeros */
    return true;
}

static bool
read_basic(const char *encoded, struct buf *user, struct buf *password)
{
    const char *colon;
    struct bytes rest;

    if (!decode_base64(encoded, user) || user->used == 0) return false;
    colon = memchr(user->data, ':', user->used);
    if (colon == NULL) return false;
    rest = buf_rest(user, (size_t)(colon - user->data) + 1);
    buf_must_add(password, rest.data, rest.size);
    user->used = (size_t)(colon - user->data);
    return true;
}

bool
access_credentials(const char *header, struct buf *user, struct buf *password)
{
    const char *token = after_scheme(header, "Bearer");
    const char *encoded = after_scheme(header, "Basic");

    if (token != NULL)
        buf_must_add(password, token, strlen(token));
    else if (encoded == NULL || !read_basic(encoded, user, password))
        return false;
    if (user->used == 0) buf_must_printf(user, "default");
    return true;
}

bool
access_host_is_local(const char *header, const char *own_name)
{
    bool is_bracketed = header[0] == '[';
    const char *start = header + is_bracketed;
    size_t size = strcspn(start, is_bracketed ? "]" : ":");
    char host[SOCKET_HOST_ROOM];
    union socket_end end;

    if (size >= sizeof(host)) return false;
    memcpy(host, start, size);
    host[size] = '\0';
    if (socket_parse(host, &end)) return socket_is_loopback(&end);
    return strcasecmp(host, "localhost") == 0 ||
           strcasecmp(host, own_name) == 0;
}
