"""Runs the guides on one cluster. After each stage, it checks the clients, the backups and `grove doctor`."""

import math
import re
import time

from production_clients import LOG, Clients, acknowledged, await_writes
from production_guides import guide, listings, renamed
from production_site import Machine, site, wait

UPLOAD_SECONDS = 10  # A write reaches the bucket within this time.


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
        settings, follow, await_backup = guide("buckets", "Upload every change")
        self.desk.run(renamed(settings, {"aws_access_key_id = shop": "aws_access_key_id = grove"}))
        self.members["n2"].run(f"sudo cp $SOURCE/examples/systemd/grove-follow.service /etc/systemd/system\n{follow}")
        self.desk.run(await_backup)
        self.check("the production checklist")

    def new_machine(self, name: str) -> Machine:
        """Installs Grove on an empty machine. n2 has no package, as the checklist allows."""
        machine = self.members[name] = Machine(int(name[1:]))
        if name == "n2":
            machine.run(self.install)
        else:
            machine.install_package()
        machine.run("GROVE_PROFILE=grove-cluster/users/admin/profile.yaml")
        return machine

    def check(self, stage: str, may_fail: bool = False, may_lose_after: float = math.inf) -> None:
        """Only writes that were acknowledged after the time may_lose_after may be lost."""
        self.clients.check(may_fail, may_lose_after)
        for name, machine in self.members.items():
            assert machine.succeeds("sudo grep -R 'from a service' /var/lib/grove/; [ $? = 1 ]"), f"{name} stores clear text"
        wait(lambda: self.desk.succeeds("grove doctor"), "grove doctor has no warning")
        node, written = list(acknowledged().items())[-1]
        time.sleep(max(0, written + UPLOAD_SECONDS - time.time()))
        rehearsal, = guide("buckets", "Rehearse a restore")
        self.desk.run(renamed(rehearsal, {"greeting": f"{LOG[1:]}/{node}", "Hello from a service": f"write {node}"}))
        print(f"ok production: {stage}, at {time.monotonic() - self.started:.0f} s")

    def rehearse_a_restore(self) -> None:
        """The operator also tries the backup job on the restored server, with the prefix of the live cluster."""
        rehearsal, = guide("buckets", "Rehearse a restore")
        follow = """GROVE_PROFILE= timeout 60 grove backup follow s3://backups/shop --key-file $KEY \
            --server 127.0.0.1:12181 --user @grove-cluster/backup/follow.login
comes '…of another cluster uses this prefix…'"""
        self.desk.run(renamed(rehearsal, {"kill": f"{follow}\nkill"}))
        self.check("rehearse a restore")

    def replace_a_member(self) -> None:
        replace, await_vote = guide("production", "Replace a machine")
        self.members.pop("n3").destroy()
        self.desk.run(replace)
        self.new_machine("n4").run(renamed(self.start, {"n1": "n4"}))
        self.desk.run(await_vote)
        self.check("replace a member", may_fail=True)

    def rotate_the_ca(self) -> None:
        install, = listings("security", "Rotate certificates", "text")
        self.desk.run("cp $ADMIN/ca.pem old-ca.pem")
        for stage in guide("security", "Rotate the CA"):
            self.desk.run(stage.replace("/config/db", "/greeting").replace("5432", "Hello from a service"))
            for name, machine in self.members.items():
                machine.run(renamed(install, {"n1": name}))
                await_writes()
            self.clients.install_ca()
            await_writes()
        assert not self.desk.succeeds("grove --tls-ca old-ca.pem --retry=false get /greeting"), "the old CA is still in use"
        self.check("rotate the CA")

    def false_alarm(self) -> None:
        """Cuts the first member off. An operator who rescues that member regardless goes back, and loses nothing."""
        n1 = self.members["n1"]
        n1.cut_off(self.members["n2"], self.members["n4"])
        wait(lambda: not self.desk.succeeds("grove --server 10.0.0.1 --retry=false ready"), "n1 has lost its leader")
        await_writes()
        ask, = guide("rescue", "Check that the majority is lost")
        status = self.desk.run(f"{ask.splitlines()[0]} || true")
        assert re.search("^leader: +n[24]", status, re.MULTILINE) and "no quorum" not in status, status

        inspect, rescue, _ = guide("rescue", "Rescue one member")
        n1.run(inspect + renamed(rescue, {"n3": "n1"}))
        n1.reconnect()
        self.desk.run("grove member remove n1")  # "Undo a mistaken rescue" says this in words
        self.add_again("n1")
        self.check("a false alarm, and the way back from its rescue", may_fail=True)

    def add_again(self, name: str) -> None:
        move_data, join = guide("rescue", "Add the other members")
        others = ",".join(f"{machine.address}:2888" for other, machine in self.members.items() if other != name)
        names = {"n1": name, "10.0.0.1": self.members[name].address, "10.0.0.2:2888,10.0.0.3:2888": others}
        self.members[name].run(renamed(move_data + join, names))

    def rescue(self) -> None:
        ask, = guide("rescue", "Check that the majority is lost")
        inspect, rescue, start = guide("rescue", "Rescue one member")
        lost_at = time.time()
        for name in ("n1", "n4"):
            self.members.pop(name).destroy()
        wait(lambda: not self.desk.succeeds("grove --server 10.0.0.2 --retry=false ready"), "n2 has lost its leader")
        self.desk.run(renamed(ask, {"10.0.0.2": "10.0.0.4"}))
        self.members["n2"].run(inspect + renamed(rescue, {"n3": "n2"}) + start)
        copy = self.start.splitlines()[0]  # "but do not start the service"
        for name in ("n1", "n4"):
            self.new_machine(name).run(renamed(copy, {"n1": name}))
            self.add_again(name)
        self.check("rescue", may_fail=True, may_lose_after=lost_at - 1)  # The survivor may lack the last write.

    def lose_all_members(self) -> None:
        restore, start, check = guide("buckets", "Restore after the loss of all members")
        commands = [line for line in (restore + start).splitlines() if not line.startswith("comes ")]
        assert len(commands) <= 3 and not re.search("[;&|]", "".join(commands)), f"more than three commands: {commands}"
        lost_at = time.time()
        for machine in self.members.values():
            machine.destroy()
        for name in self.members:
            self.new_machine(name)
        # The settings do not list n4, so the first attempt fails, and prints the flag that all machines need.
        refusal = self.members["n1"].run("\n".join(commands[:2]) + "\ncomes '…--members n1=…'")
        flag = re.findall(r"--members n1=[\w=.:,]+\d", refusal)[-1]
        for name, machine in self.members.items():
            machine.run(renamed(restore, {"n1": name, "koanf.yaml": f"koanf.yaml {flag}"}))
        for name, machine in self.members.items():
            machine.run(start)
        self.desk.run(check)
        self.check("lose all members", may_fail=True, may_lose_after=lost_at - UPLOAD_SECONDS)


def main() -> None:
    with site():
        production = Production()
        production.rehearse_a_restore()
        production.replace_a_member()
        production.rotate_the_ca()
        production.false_alarm()
        production.rescue()
        production.lose_all_members()


if __name__ == "__main__":
    main()
