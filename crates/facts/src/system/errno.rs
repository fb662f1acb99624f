//! The error numbers of failed connection attempts. They are the same on every Linux architecture that Docker runs on.

/// A firewall of this node blocks the packet.
pub const EPERM: i32 = 1;
/// The route prohibits the packet.
pub const EACCES: i32 = 13;
/// The route drops the packet.
pub const EINVAL: i32 = 22;
/// No source port is free, or the node has no source address for the destination.
pub const EADDRNOTAVAIL: i32 = 99;
/// There is no route.
pub const ENETUNREACH: i32 = 101;
/// A router or the route answers that the host cannot be reached.
pub const EHOSTUNREACH: i32 = 113;

/// The name as in errno(3).
pub(crate) fn name(errno: i32) -> String {
    let name = match errno {
        EPERM => "EPERM",
        EACCES => "EACCES",
        EINVAL => "EINVAL",
        23 => "ENFILE",
        24 => "EMFILE",
        EADDRNOTAVAIL => "EADDRNOTAVAIL",
        ENETUNREACH => "ENETUNREACH",
        104 => "ECONNRESET",
        105 => "ENOBUFS",
        111 => "ECONNREFUSED",
        EHOSTUNREACH => "EHOSTUNREACH",
        _ => return format!("errno {errno}"),
    };
    name.to_owned()
}
