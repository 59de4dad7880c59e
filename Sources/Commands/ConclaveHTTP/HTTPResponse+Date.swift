#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

extension HTTPResponse {
    /// This response with the present time in a `Date` header.
    package var dated: Self { dated(secondsSince1970: Int(Date.now.timeIntervalSince1970)) }

    /// In the form of RFC 9110, section 5.6.7.
    package func dated(secondsSince1970 seconds: Int) -> Self {
        var calendar = Calendar(identifier: .gregorian)
        calendar.timeZone = .gmt
        let date = Date(timeIntervalSince1970: Double(seconds))
        func number(_ part: Calendar.Component) -> String {
            let value = calendar.component(part, from: date)
            return (value < 10 ? "0" : "") + String(value)
        }
        func name(_ part: Calendar.Component, _ names: String) -> Substring {
            names.split(separator: " ")[calendar.component(part, from: date) - 1]
        }
        let weekday = name(.weekday, "Sun Mon Tue Wed Thu Fri Sat")
        let month = name(.month, "Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec")
        let time = "\(number(.hour)):\(number(.minute)):\(number(.second))"
        var response = self
        response.headers.append("Date: \(weekday), \(number(.day)) \(month) \(number(.year)) \(time) GMT")
        return response
    }
}
