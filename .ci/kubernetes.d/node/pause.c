// The process that holds the namespaces of a pod, and reaps its orphans.
#include <signal.h>
#include <unistd.h>

static void stop(int number) { _exit(0); }

int main(void) {
  signal(SIGTERM, stop);
  signal(SIGINT, stop);
  signal(SIGCHLD, SIG_IGN);
  for (;;) pause();
}
