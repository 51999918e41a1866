"""Tests pyzookeeper with the cluster and the files that .ci/clients-secured has made."""

import faulthandler
import logging
import os
import unittest
from contextlib import closing
from pathlib import Path

from kazoo.exceptions import AuthFailedError, NoAuthError
from kazoo.handlers.threading import KazooTimeoutError
from pyzookeeper import ZooKeeper

ZK = os.environ["ZK"]


class TestSecured(unittest.TestCase):
    """Ann owns the space /shop. Bob has a password for SASL, and the robot has a certificate."""

    def works(self, zk: ZooKeeper, home: str) -> None:
        with closing(zk):
            for value in ("small", "large" * 100_000):
                zk.set(home + "/a/b/c", value)
                self.assertEqual(zk.get(home + "/a/b/c"), value)
            self.assertTrue(zk.delete(home + "/a"))

    def test_password(self) -> None:
        self.works(ZooKeeper(ZK, tls_ca="ca.pem", user=Path("login").read_text().strip()), "/shop")
        self.works(ZooKeeper(ZK, tls_ca="ca.pem", auth="@login"), "/shop")

    def test_token_that_only_reads(self) -> None:
        with closing(ZooKeeper(ZK, tls_ca="ca.pem", token="@reader")) as zk:
            self.assertEqual(zk.get("/shop/tea"), "400")
            self.assertRaises(NoAuthError, zk.set, "/shop/tea", "0")

    def test_profiles_of_init(self) -> None:
        for user in ("admin", "bob", "robot"):
            with self.subTest(user):
                self.works(ZooKeeper.from_profile(f"grove-cluster/users/{user}/profile.yaml"), "/" + user)

    def test_profile_of_login(self) -> None:
        self.works(ZooKeeper.from_profile(), "/shop")
        self.works(ZooKeeper.from_profile(Path("config/grove/current").read_text().strip()), "/shop")

    def test_wrong_login(self) -> None:
        for login in ({"user": "ann:wrong"}, {"token": "wrong"}, {"sasl": "bob:wrong"}):
            with self.subTest(login), self.assertRaisesRegex(AuthFailedError, "refuses the login"):
                ZooKeeper(ZK, tls_ca="ca.pem", **login)

    def test_without_login(self) -> None:
        with closing(ZooKeeper(ZK, tls_ca="ca.pem")) as zk:
            self.assertRaisesRegex(AuthFailedError, "requires a login", zk.get, "/shop/tea")

    def test_untrusted_server(self) -> None:
        for trust in ({"tls_ca": "other/users/admin/ca.pem"}, {"tls_ca": "ca.pem", "tls_name": "other.invalid"}):
            with self.subTest(trust), self.assertRaisesRegex(KazooTimeoutError, "certificate verify failed"):
                ZooKeeper(ZK, 2, user="@login", **trust)

    def test_bad_input(self) -> None:
        self.assertRaisesRegex(ValueError, "USER:PASSWORD", ZooKeeper, ZK, user="ann")
        self.assertRaisesRegex(ValueError, "only one", ZooKeeper, ZK, user="@login", token="@reader")
        self.assertRaisesRegex(FileNotFoundError, "missing.pem", ZooKeeper, ZK, tls_ca="missing.pem")
        self.assertRaisesRegex(ValueError, "no profile", ZooKeeper.from_profile, "reader")


if __name__ == "__main__":
    faulthandler.dump_traceback_later(180, exit=True)  # against a call that never returns
    logging.disable()
    unittest.main()
