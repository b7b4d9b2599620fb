#include "redis/script/sha1.h"

#include "base/ascii.h"

/* The 1.1 interface only computes. Its successor looks up a provider on each
 * call, which takes longer than hashing a short script. */
#define OPENSSL_API_COMPAT 10101
#include <openssl/sha.h>

struct sha1
sha1_of(struct bytes data)
{
    unsigned char digest[SHA_DIGEST_LENGTH];
    struct sha1 sha1 = {{0}};
    SHA_CTX context;

    (void)SHA1_Init(&context);
    (void)SHA1_Update(&context, data.data, data.size);
    (void)SHA1_Final(digest, &context);
    ascii_write_hex(sha1.digits, digest, sizeof(digest));
    return sha1;
}

bool
sha1_parse(struct bytes text, struct sha1 *sha1)
{
    size_t i;

    if (text.size != SHA1_DIGITS) return false;
    memcpy(sha1->digits, text.data, SHA1_DIGITS);
    for (i = 0; i < SHA1_DIGITS; i++) {
        char c = sha1->digits[i];

        sha1->digits[i] = (char)(c >= 'A' && c <= 'F' ? c | 0x20 : c);
    }
    return true;
}
