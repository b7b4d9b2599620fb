/*
 * The programs in the archive's bin/. A program can name its dynamic loader
 * only by an absolute path, so this static one starts the archive's loader.
 *
 *     bin/.loader        the server finds kula-ctl beside /proc/self/exe
 *     lib/start/NAME     a link to it, which gives the process its name
 *     lib/NAME           the real program, among its libraries
 */
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { CANNOT_RUN = 127, PATH_ROOM = 2 * PATH_MAX + 16 };

/* Debian's OpenSSL looks for the system's CA certificates in /usr/lib/ssl. */
static void
find_certificates(void)
{
    static const char *const files[] = {
        "/etc/ssl/certs/ca-certificates.crt",
        "/etc/pki/tls/certs/ca-bundle.crt",
        "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
        "/etc/ssl/ca-bundle.pem", NULL};

    if (access("/usr/lib/ssl/certs", F_OK) == 0) return;
    for (const char *const *file = files; *file != NULL; file++) {
        if (access(*file, R_OK) == 0) (void)setenv("SSL_CERT_FILE", *file, 0);
    }
}

int
main(int argc, char **argv)
{
    static char top[PATH_MAX], loader[PATH_ROOM], libraries[PATH_ROOM],
        program[PATH_ROOM], no_cache[] = "--inhibit-cache",
                            path[] = "--library-path";
    char *first[] = {argv[0], no_cache, path, libraries, program};
    size_t count = sizeof(first) / sizeof(*first);
    char **arguments, *name, *bin;

    if (argc < 1 || readlink("/proc/self/exe", top, sizeof(top) - 1) < 0) {
        perror("/proc/self/exe");
        return CANNOT_RUN;
    }
    name = strrchr(top, '/');
    *name++ = '\0';
    bin = strrchr(top, '/');
    if (bin != NULL) *bin = '\0';
    (void)snprintf(loader, PATH_ROOM, "%s/lib/start/%s", top, name);
    (void)snprintf(libraries, PATH_ROOM, "%s/lib", top);
    (void)snprintf(program, PATH_ROOM, "%s/lib/%s", top, name);
    find_certificates();
    arguments = calloc(count + (size_t)argc, sizeof(*arguments));
    if (arguments != NULL) {
        memcpy(arguments, first, sizeof(first));
        memcpy(arguments + count, argv + 1, (size_t)argc * sizeof(*argv));
        /* Passing the arguments on is its job. */
        /* NOLINTNEXTLINE(clang-analyzer-optin.taint.GenericTaint) */
        (void)execv(loader, arguments);
    }
    perror(loader);
    free(arguments);
    return CANNOT_RUN;
}
