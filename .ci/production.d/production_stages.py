"""Runs the guides on one cluster. After each stage, it checks the clients, the backups and `grove doctor`."""

import math
import time

from production_clients import Clients
from production_guides import guide, renamed
from production_site import Machine, site, wait


class Production:
    """The operator's workstation, the machines of the members, and the clients."""

    def __init__(self) -> None:
        self.started = time.monotonic()
        self.desk = Machine(100)
        self.members: dict[str, Machine] = {}
        init, edit, self.install, self.start, check = guide("production", "Run it as a service")
        self.desk.run(init + edit)
        for name in ("n1", "n2", "n3"):
            self.new_machine(name).run(renamed(self.start, {"n1": name}))
        self.desk.run(check)
        self.clients = Clients(self.desk)
        self.check("the production checklist")

    def new_machine(self, name: str) -> Machine:
        """Installs Grove on an empty machine. n2 has no package, as the checklist allows."""
        machine = self.members[name] = Machine(int(name[1:]))
        if name == "n2":
            machine.run(self.install)
        else:
            machine.install_package()
        return machine

    def check(self, stage: str, may_fail: bool = False, may_lose_after: float = math.inf) -> None:
        self.clients.check(may_fail, may_lose_after)
        wait(lambda: self.desk.succeeds("grove doctor"), "grove doctor has no warning")
        print(f"ok production: {stage}, at {time.monotonic() - self.started:.0f} s")

    def replace_a_member(self) -> None:
        replace, await_vote = guide("production", "Replace a machine")
        self.members.pop("n3").destroy()
        self.desk.run(replace)
        self.new_machine("n4").run(renamed(self.start, {"n1": "n4"}))
        self.desk.run(await_vote)
        self.check("replace a member", may_fail=True)


def main() -> None:
    with site():
        production = Production()
        production.replace_a_member()


if __name__ == "__main__":
    main()
