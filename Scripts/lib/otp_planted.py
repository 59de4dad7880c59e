"""Wrong translations of a scenario for Conclave. The comparison with OTP must catch each of them."""

from dataclasses import dataclass, replace

from otp_scenarios import Scenario


@dataclass(frozen=True)
class Mistranslation:
    title: str
    key: str
    values: dict[str, str]
    # The key that gets the new value, if that is not `key`.
    changes: str = ""

    def __call__(self, scenario: Scenario) -> Scenario:
        changed = self.changes or self.key
        nodes = [replace(node, settings=node.settings | {changed: self.values[node.settings[self.key]]})
                 if node.settings.get(self.key) in self.values else node for node in scenario.nodes]
        return Scenario(nodes, scenario.events)


PLANTED = (
    Mistranslation("one_for_all restarts only the later children", "strategy", {"one_for_all": "rest_for_one"}),
    Mistranslation("a temporary child is transient", "restart", {"temporary": "transient"}),
    Mistranslation("the intensity allows one more restart", "intensity", {str(n): str(n + 1) for n in range(21)}),
    Mistranslation("a shutdown timeout is ignored", "shutdown", {"2": "infinity", "4": "infinity"}),
    Mistranslation("a stop drops the waiting mail", "traps", {"yes": "cancel"}, changes="on_stop"),
)
