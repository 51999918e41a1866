"""Runs the guides on one cluster. After each stage, it checks the clients, the backups and `grove doctor`."""

import functools
import math
import re
import shutil
import time

from production_clients import LOG, Clients, acknowledged, await_writes
from production_guides import guide, listings, quoted, renamed
from production_site import SHARED, Machine, host, site, wait

UPLOAD_SECONDS = 10  # A write reaches the bucket within this time.
SECRET = "correct horse battery staple"

ADD_FRONTEND = """grove init configure --copy lines - <<'END'
frontends: [{name: lines, command: $CONFIG_DIR/lines, listen: "127.0.0.1:7000", grant: ["read:/greeting"]}]
END
"""
ASK_FRONTEND = r"""(exec 5<>/dev/tcp/127.0.0.1/7000 &&
    printf 'LOGIN %s\nGET /greeting\n' "$(sed 's/:/ /' grove-cluster/users/admin/login)" >&5 &&
    timeout 5 head -n 2 <&5 | grep 'VALUE Hello from a service')"""


class Production:
    """The operator's workstation, the machines of the members, and the clients."""

    def __init__(self) -> None:
        self.started = time.monotonic()
        self.desk = Machine(100)
        self.members: dict[str, Machine] = {}
        self.saved_at = math.inf  # when the file last.grove was saved
        init, edit, self.install, self.start, check = guide("production", "Run it as a service")
        shutil.copy("lines", SHARED)
        self.desk.run(init + edit + ADD_FRONTEND + "cp grove-cluster/members/n1/koanf.yaml first-day.yaml")
        for name in ("n1", "n2", "n3"):
            self.new_machine(name).run(renamed(self.start, {"n1": name}))
        self.desk.run(f"{check}\ngrove create /password '{SECRET}'")
        self.clients = Clients(self.desk)
        settings, follow, await_backup = guide("buckets", "Upload every change")
        self.desk.run(renamed(settings, {"aws_access_key_id = shop": "aws_access_key_id = grove"}))
        self.members["n2"].run(follow)
        self.desk.run(await_backup)
        self.check("the production checklist")

    def new_machine(self, name: str) -> Machine:
        """Installs Grove on an empty machine. n2 and n6 have no package, as the checklist allows."""
        machine = self.members[name] = Machine(int(name[1:]))
        if name in ("n2", "n6"):
            machine.run(self.install + "sudo cp $SOURCE/examples/systemd/grove-follow.service /etc/systemd/system")
        else:
            machine.install_package()
        machine.run("GROVE_PROFILE=grove-cluster/users/admin/profile.yaml")
        return machine

    def check(self, stage: str, may_fail: bool = False, may_lose_after: float = math.inf) -> None:
        """Only writes that were acknowledged after the time may_lose_after may be lost."""
        self.clients.check(may_fail, may_lose_after)
        for name, machine in self.members.items():
            assert machine.succeeds("sudo grep -R 'from a service' /var/lib/grove/; [ $? = 1 ]"), f"{name} stores clear text"
            wait(functools.partial(machine.succeeds, ASK_FRONTEND), f"the frontend of {name} answers")
        wait(lambda: self.desk.succeeds("grove doctor"), "grove doctor has no warning")
        node, written = list(acknowledged().items())[-1]
        time.sleep(max(0, written + UPLOAD_SECONDS - time.time()))
        rehearsal, = guide("buckets", "Rehearse a restore")
        self.desk.run(renamed(rehearsal, {"greeting": f"{LOG[1:]}/{node}", "Hello from a service": f"write {node}"}))
        self.passed(stage)

    def passed(self, stage: str) -> None:
        print(f"ok production: {stage}, at {time.monotonic() - self.started:.0f} s")

    def rehearse_a_restore(self) -> None:
        """The operator also tries the backup job on the restored server, with the prefix of the live cluster."""
        rehearsal, = guide("buckets", "Rehearse a restore")
        follow = """GROVE_PROFILE= timeout 60 grove backup follow s3://backups/shop --key-file $KEY \
            --server 127.0.0.1:12181 --user @grove-cluster/backup/follow.login
comes '…of another cluster uses this prefix…'"""
        self.desk.run(renamed(rehearsal, {"kill": f"{follow}\nkill"}))
        self.check("rehearse a restore")

    def replace_a_member(self, old: str, new: str) -> None:
        self.replace(old, new)
        self.check("replace a member", may_fail=True)

    def replace_the_uploader(self) -> None:
        """n2 is the second founder to go. Its successor takes over its backup jobs."""
        self.replace("n2", "n6")
        _, follow, _ = guide("buckets", "Upload every change")
        self.members["n6"].run(follow + guide("backup", "Schedule nightly backups")[0])
        self.await_upload("/replaced")
        self.check("replace the member that uploads", may_fail=True)

    def await_upload(self, node: str) -> None:
        self.desk.run(f"grove create {node} '{SECRET}'")
        wait(lambda: self.desk.succeeds("grove backup restore s3://backups/shop --key-file grove-cluster/backup/backup.key "
                                        f"--path {node} --dry-run"), "the bucket has the new write")

    def await_vote(self, name: str) -> None:
        url = f"https://{self.members[name].address}:9180/readyz?vote"
        votes = f"curl -fsS --cacert $ADMIN/ca.pem --cert $ADMIN/client.pem '{url}'"
        wait(lambda: self.desk.succeeds(votes), f"{name} votes")

    def replace(self, old: str, new: str) -> None:
        replace, await_vote = guide("production", "Replace a machine")
        names = {"n4": new, "10.0.0.4": f"10.0.0.{new[1:]}"}
        self.members.pop(old).destroy()
        self.desk.run(renamed(replace, {"n3": old, **names}))
        self.new_machine(new).run(renamed(self.start, {"n1": new}))
        self.desk.run(renamed(await_vote, names))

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
        unconfirmed = rescue.split(" --stopped")[0].strip()
        n1.run(f"{inspect}{unconfirmed} && exit 1\ncomes '…may be running behind a network partition…'")
        n1.run(renamed(rescue, {"n3": "n1", "n1,n2": "n2,n3,n4"}))  # Its settings still name n3.
        n1.reconnect()
        self.desk.run("grove member remove n1")  # "Undo a mistaken rescue" says this in words
        self.add_again("n1", has_data=True)
        self.check("a false alarm, and the way back from its rescue", may_fail=True)

    def add_again(self, name: str, has_data: bool) -> None:
        write_directory, move_data, join = guide("rescue", "Add the other members")
        names = {"n1": name, "10.0.0.1": self.members[name].address}
        self.desk.run(renamed(write_directory, names))
        self.members[name].run((move_data if has_data else "") + renamed(join, names))

    def rescue(self) -> None:
        ask, = guide("rescue", "Check that the majority is lost")
        inspect, rescue, start = guide("rescue", "Rescue one member")
        lost_at = time.time()
        for name in ("n1", "n4"):
            self.members.pop(name).destroy()
        wait(lambda: not self.desk.succeeds("grove --server 10.0.0.2 --retry=false ready"), "n2 has lost its leader")
        self.desk.run(renamed(ask, {"10.0.0.1": "10.0.0.4", "10.0.0.2": "10.0.0.1"}))  # n1 was added last
        self.members["n2"].run(inspect + renamed(rescue, {"n3": "n2", "n1,n2": "n1,n3,n4"}) + start)
        for name in ("n1", "n4"):
            self.new_machine(name)
            self.add_again(name, has_data=False)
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
        for name, machine in self.members.items():
            machine.run(renamed(restore, {"n1": name}))
        for machine in self.members.values():
            machine.run(start)
        self.desk.run(check)
        self.check("lose all members", may_fail=True, may_lose_after=lost_at - UPLOAD_SECONDS)

    def schedule_nightly_backups(self) -> None:
        """n1 has the timer of the package, whose steps the guide gives in words. n2 has the script."""
        account, save = guide("backup", "Save a running cluster")
        self.desk.run(account + save)
        self.members["n1"].run(f"""sudo cp -r grove-cluster/nightly /etc/grove/
                                   echo '{quoted("backup", "FLAGS=")}' | sudo tee /etc/grove/backup.env
                                   sudo systemctl enable --now grove-backup.timer""")
        self.members["n2"].run(*guide("backup", "Schedule nightly backups"))
        self.saved_at = time.time()
        for name, directory in ("n1", "/var/backups/grove"), ("n2", "/srv/grove-backup"):
            self.members[name].run(f"""sudo systemctl start grove-backup
                sudo sh -c 'grove backup verify {directory}/*.grove --key-file grove-cluster/nightly/backup.key'""")
        self.members["n1"].run("sudo sh -c 'cp $(ls /var/backups/grove/* | tail -n 1) last.grove'")
        self.check("nightly backups")

    def restore_without_a_bucket(self) -> None:
        """Restores a nightly backup, of whose voters only n1 is left. A majority serves all clients before n6 is back."""
        *_, move_data, _ = guide("rescue", "Add the other members")
        steps, = guide("backup", "Restore a cluster")
        restore, = (line for line in steps.splitlines() if line.startswith("grove backup"))
        restore = "sudo " + renamed(restore, {"monday": "last"})
        for machine in self.members.values():
            machine.run(move_data + "KEY=grove-cluster/nightly/backup.key")
        n1 = self.members["n1"]
        n1.run(f"""CONFIG=grove-cluster/members/n1/koanf.yaml
{restore} && exit 1
comes '…the systemd service would ignore…'
CONFIG=/etc/grove/koanf.yaml
{restore} && exit 1
comes '…/var/log/grove/n1.last-voters has --members…'""")
        for name, machine in self.members.items():
            install, _ = renamed(self.start, {"n1": name}).strip().splitlines()
            machine.run(f"{install}\nCONFIG=/etc/grove/koanf.yaml\n{restore}")
        for name in ("n1", "n5"):
            self.members[name].run("sudo systemctl start grove")
        self.clients.check(may_fail=True, may_lose_after=self.saved_at - 1)
        self.passed("a restored majority serves the durable consumer")
        self.members["n6"].run("sudo systemctl start grove")
        self.await_vote("n6")
        self.await_upload("/restored")
        self.check("restore a nightly backup after two replacements", may_fail=True)

    def lose_data(self, name: str) -> None:
        *_, move_data, _ = guide("rescue", "Add the other members")
        self.members[name].run(move_data + "sudo systemctl start grove")
        self.await_vote(name)

    def lose_disks(self) -> None:
        for name in ("n6", "n5"):
            self.lose_data(name)
        self.check("lose two disks, one after the other", may_fail=True)

    def check_writes(self, flags: str = "") -> None:
        """Stands in for the check of the clients, after they have ended."""
        written = acknowledged().keys() - self.clients.lost
        assert written <= set(self.desk.run(f"grove {flags} ls {LOG}").split()), "acknowledged writes are lost"

    def empty_the_first_member(self) -> None:
        """No later file has reached n1, so it knows only the two founders that have been replaced."""
        self.members["n1"].run("sudo cp first-day.yaml /etc/grove/koanf.yaml")
        self.lose_data("n1")
        self.check_writes("--server 10.0.0.1")
        wait(lambda: self.desk.succeeds("grove doctor"), "grove doctor has no warning")
        self.passed("an empty first member after two replacements")

    def replace_the_first_member(self) -> None:
        """No member is then left of those that the profile of the nightly backup listed at first."""
        self.replace("n1", "n7")
        self.members["n6"].run("""sudo sh -c 'rm -f /srv/grove-backup/*.grove'
            sudo cp -r grove-cluster/nightly /srv/grove-backup/
            sudo systemctl start grove-backup
            sudo sh -c 'grove backup verify /srv/grove-backup/*.grove --key-file grove-cluster/nightly/backup.key'""")
        self.passed("a nightly backup after the third replacement")

    def move_all_addresses(self) -> None:
        """The guide gives these steps in words. The clients would need the new addresses too."""
        moved = {machine.address: f"10.0.0.2{name[1:]}" for name, machine in self.members.items()}
        self.desk.run("grove init move-member " + " ".join(f"{name}={moved[m.address]}" for name, m in self.members.items()))
        for machine in self.members.values():
            machine.run("sudo systemctl stop 'grove-follow*' grove")
            machine.move_to(moved[machine.address])
        _, follow, await_backup = guide("buckets", "Upload every change")
        for name, machine in self.members.items():
            machine.run(renamed(self.start, {"n1": name}))
        self.members["n6"].run(follow)
        all_moved = "[ $(grove member list | grep -c 'voter  *10.0.0.2[0-9]:2888') = 3 ]"
        wait(lambda: self.desk.succeeds(all_moved), "all addresses are new")
        self.check_writes()
        self.desk.run(await_backup)
        self.await_upload("/moved")
        wait(lambda: self.desk.succeeds("grove doctor"), "grove doctor has no warning")
        rehearsal, = guide("buckets", "Rehearse a restore")
        self.desk.run(renamed(rehearsal, {"greeting": "moved", "Hello from a service": SECRET}))
        self.passed("move all addresses")

    def search_the_disks(self) -> None:
        """Searches all that the members' machines have written, with old data, backups and journals, and the store."""
        for name, machine in self.members.items():
            machine.run(f"echo '{SECRET}' | sudo tee /var/lib/planted")
            found = {file for file in machine.files_with(SECRET) if not file.startswith("home/ops/")}  # Scripts are there.
            assert found == {"var/lib/planted"}, f"{name} has clear text in {found}"
        host(f"grep -rlF '{SECRET}' store shared/*.grove && exit 1 || [ $? = 1 ]")
        self.passed("no disk has a secret")


def main() -> None:
    with site():
        production = Production()
        production.rehearse_a_restore()
        production.replace_a_member("n3", "n4")
        production.rotate_the_ca()
        production.false_alarm()
        production.rescue()
        production.lose_all_members()
        # The second life: the restored cluster needs the same repairs as a new one.
        production.schedule_nightly_backups()
        production.replace_a_member("n4", "n5")
        production.replace_the_uploader()
        production.restore_without_a_bucket()
        production.lose_disks()
        production.clients.machine.destroy()  # Of the addresses that the clients know, only that of n1 is left.
        production.empty_the_first_member()
        production.replace_the_first_member()
        production.move_all_addresses()
        production.search_the_disks()


if __name__ == "__main__":
    main()
