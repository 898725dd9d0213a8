// NIO refers to C types such as sockaddr_in6 through CNIOLinux. A header can belong to only one module, so it needs this one.

#include "libc.h"
