import ConclaveTestSupport
import Testing

@testable import ConclaveLinearizability

@Suite(.admitted(.computing)) struct AbridgedTests {
    @Test("a report shows a register's values without the word Optional")
    func optionals() {
        #expect(abridged(RegisterModel.Answer.value("7")) == #"value("7")"#)
        #expect(abridged(RegisterModel.Answer.value(nil)) == "value(nil)")
        let call = RegisterModel.Call.compareAndSet(expected: "1", new: "2\n")
        #expect(abridged(JepsenModel.Call.register(call)) == #"compareAndSet(expected: "1", new: "2\n")"#)
        #expect(["7", nil].map { (state: String?) in abridged(state as Any) } == [#""7""#, "nil"])
    }
}
