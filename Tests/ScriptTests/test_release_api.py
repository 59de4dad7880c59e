"""Scripts/api finds declarations of a release that are gone."""

import sys
import tempfile
import unittest
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "Scripts" / "lib"))
import release_api

RUN = "World: func run()"


def losses(lists, released=RUN):
    with tempfile.TemporaryDirectory() as root:
        folder = Path(root, "Tests/Releases/1/API")
        folder.mkdir(parents=True)
        (folder / "Old.txt").write_text(released + "\n")
        return list(release_api.losses(Path(root), lists))


class ReleaseAPITests(unittest.TestCase):
    def test_additions_and_exported_moves_are_no_loss(self):
        self.assertEqual(losses({"Old": [RUN, "World: func stop()"]}), [])
        self.assertEqual(losses({"Old": ["@_exported public import New"], "New": [RUN]}), [])

    def test_a_result_that_becomes_discardable_is_no_loss(self):
        self.assertEqual(losses({"Old": ["World: @discardableResult func run()"]}), [])

    def test_any_other_change_of_a_sendable_metatype_is_a_loss(self) -> None:
        for plain, added in [("World: protocol World : Place", ", SendableMetatype"),
                             ("World: func run<T>(_: T) where T : Place", ", T : SendableMetatype")]:
            with self.subTest(plain):
                self.assertEqual(len(losses({"Old": [plain + added]}, plain)), 1)
                self.assertEqual(len(losses({"Old": [plain]}, plain + added)), 1)

    def test_a_sendable_metatype_that_actor_behavior_implies_is_no_loss(self) -> None:
        present = "AsyncBehavior: protocol AsyncBehavior : ActorBehavior"
        self.assertEqual(losses({"Old": [present]}, f"{present}, SendableMetatype"), [])

    def test_actor_behavior_may_gain_a_sendable_metatype_but_not_sendable(self) -> None:
        released = "ActorBehavior: protocol ActorBehavior : BehaviorRuntime"
        self.assertEqual(losses({"Old": [f"{released}, SendableMetatype"]}, released), [])
        self.assertEqual(len(losses({"Old": [f"{released}, Sendable"]}, released)), 1)

    def test_a_convenience_initializer_is_a_loss_only_for_an_open_class(self):
        lines = ["World: convenience init()"]
        self.assertEqual(losses({"Old": lines}, "World: init()"), [])
        self.assertEqual(len(losses({"Old": [*lines, "World: open class World"]}, "World: init()")), 1)

    def test_a_change_a_move_and_a_removed_module_are_losses(self):
        for lists in [{"Old": [RUN + " throws"]}, {"Old": [], "New": [RUN]}, {"New": [RUN]}]:
            with self.subTest(lists):
                self.assertEqual(losses(lists), [f"Tests/Releases/1/API/Old.txt: gone: {RUN}"])
