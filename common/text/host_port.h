/* Addresses as people write them: host:port, [v6]:port, or a host alone. */
#ifndef LOCKSTEP_COMMON_TEXT_HOST_PORT_H
#define LOCKSTEP_COMMON_TEXT_HOST_PORT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { HOST_PORT_BYTES_MAX = 255, HOST_BYTES_MAX = 253, HOST_PORT_WHY_BYTES_MAX = 128 };

struct host_port {
    char host[HOST_BYTES_MAX + 1]; /* without brackets */
    uint16_t port;
    bool has_port; /* false: `port` is the default */
};

/* Take an address apart. Looks nothing up.
 * @param default_port  used if `text` has no port; 0 rejects such a text. A written port may be 0: the caller decides.
 * @param why           on failure, a half sentence that follows the quoted text: "has a blank". */
bool host_port_parse(const char *text, uint16_t default_port, struct host_port *ret, char why[HOST_PORT_WHY_BYTES_MAX]);

#endif
