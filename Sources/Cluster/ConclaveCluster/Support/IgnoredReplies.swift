import Conclave
import ConclaveCoding
import ConclaveRemote

/// Lets a message be encoded only to see its fields.
final class IgnoredReplies: ReplyWriter, ReferenceSkipper {
    func index<Value: Codable>(of reply: Reply<Value>) -> Int { 0 }
}
