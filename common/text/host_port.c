/* See host_port.h. */
#include "common/text/host_port.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "common/text/character.h"

#define DIGITS "0123456789"
#define NAME   DIGITS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz.-_"

static bool reject(char *why, const char *format, ...) __attribute__((format(printf, 2, 3)));
static bool reject(char *why, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(why, HOST_PORT_WHY_BYTES_MAX, format, arguments);
    va_end(arguments);
    return false;
}

static bool port_parse(const char *text, uint16_t *ret_port, char *why)
{
    size_t digits = strspn(text, DIGITS);
    unsigned long port = 0;
    char character[TEXT_CHARACTER_BYTES_MAX];
    if (text[digits] != '\0') {
        return reject(why, "has %s in the port", text_character(text + digits, character));
    }
    if (digits == 0) {
        return reject(why, "has no port behind the colon");
    }
    for (size_t i = 0; i < digits && i < 6; i++) {
        port = port * 10 + (unsigned long)(text[i] - '0');
    }
    if (digits > 5 || port > UINT16_MAX) {
        return reject(why, "has a port above %d", UINT16_MAX);
    }
    *ret_port = (uint16_t)port;
    return true;
}

/* Find the end of the host, which begins at `host`. */
static bool host_parse(const char *text, const char *host, const char **ret_end, char *why)
{
    char character[TEXT_CHARACTER_BYTES_MAX];
    bool bracketed = host > text;
    const char *end = host + strspn(host, bracketed ? NAME ":%" : NAME); /* a link-local address ends with %interface */
    if (!bracketed && strchr(text, ':') != strrchr(text, ':') && text[strspn(text, DIGITS "abcdefABCDEF:.")] == '\0') {
        return reject(why, "has several colons; an IPv6 address needs brackets, as in [::1]:7400");
    }
    if (end == host && (*end == '\0' || *end == ':' || *end == ']')) {
        return reject(why, "has no host");
    }
    if (bracketed && *end == '\0') {
        return reject(why, "has no closing bracket");
    }
    if (bracketed ? *end != ']' : *end != '\0' && *end != ':') {
        return reject(why, "has %s in the host", text_character(end, character));
    }
    *ret_end = end;
    return true;
}

bool host_port_parse(const char *text, uint16_t default_port, struct host_port *ret, char why[HOST_PORT_WHY_BYTES_MAX])
{
    struct host_port parsed = {.port = default_port};
    char character[TEXT_CHARACTER_BYTES_MAX];
    const char *host = text + (text[0] == '[');
    const char *end = host;
    if (!host_parse(text, host, &end, why)) {
        return false;
    }
    size_t size = (size_t)(end - host);
    const char *rest = end + (host > text);
    if (size > HOST_BYTES_MAX || strlen(text) > HOST_PORT_BYTES_MAX) {
        return reject(why, "is longer than %d bytes", HOST_PORT_BYTES_MAX);
    }
    if (*rest == ':') {
        parsed.has_port = true;
        if (!port_parse(rest + 1, &parsed.port, why)) {
            return false;
        }
    } else if (*rest != '\0') {
        return reject(why, "has %s behind the bracket", text_character(rest, character));
    } else if (default_port == 0) {
        return reject(why, "has no port");
    } else if (strspn(text, DIGITS) == size) {
        return reject(why, "is a port without a host");
    }
    memcpy(parsed.host, host, size);
    *ret = parsed;
    return true;
}
