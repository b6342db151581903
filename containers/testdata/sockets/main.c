// Prints for each address family whether creating a socket is forbidden.
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

int main(int argc, char **argv) {
	for (int i = 1; i < argc; i++) {
		// The type is invalid, so a call that passes the filter creates nothing.
		syscall(SYS_socket, strtoul(argv[i], NULL, 0), -1L, 0L);
		puts(errno == EPERM ? "denied" : "allowed");
	}
	return 0;
}
