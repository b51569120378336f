//! The Linux distribution of this machine.

use std::fs;

/// A kind of distribution. It decides how packages are named and installed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum System {
    /// Debian 12.
    Bookworm,
    /// Another Debian, or a system that derives from it, such as Ubuntu.
    Debian,
    /// RHEL or a system that derives from it, with its major version.
    Rhel(u32),
    Fedora,
    Other,
}

impl System {
    pub fn own() -> Self {
        Self::of(&fs::read_to_string("/etc/os-release").unwrap_or_default())
    }

    /// Reads the text of `os-release(5)`.
    fn of(os_release: &str) -> Self {
        let value = |key: &str| {
            let value = os_release.lines().find_map(|line| line.strip_prefix(key)?.strip_prefix('='));
            value.unwrap_or_default().trim_matches(['"', '\''])
        };
        let like = |id: &str| value("ID") == id || value("ID_LIKE").split(' ').any(|other| other == id);
        let major = value("VERSION_ID").split('.').next().and_then(|major| major.parse().ok());
        match major {
            Some(12) if value("ID") == "debian" => Self::Bookworm,
            _ if like("debian") || like("ubuntu") => Self::Debian,
            // Oracle Linux says only that it is like Fedora.
            Some(major) if like("rhel") || value("ID") == "ol" => Self::Rhel(major),
            _ if value("ID") == "fedora" => Self::Fedora,
            _ => Self::Other,
        }
    }

    pub(crate) fn has_apt(self) -> bool {
        matches!(self, Self::Bookworm | Self::Debian)
    }
}

#[test]
fn a_system_is_known_by_its_id_or_by_what_it_is_like() {
    for (os_release, system) in [
        ("PRETTY_NAME=\"Debian GNU/Linux 12\"\nVERSION_ID=\"12\"\nID=debian\n", System::Bookworm),
        ("ID=debian\nVERSION_ID=\"13\"\n", System::Debian),
        ("ID=debian\n", System::Debian),
        ("ID_LIKE=debian\nID=ubuntu\nVERSION_ID=\"12.04\"\n", System::Debian),
        ("ID=\"rhel\"\nID_LIKE=\"fedora\"\nVERSION_ID=\"9.4\"\n", System::Rhel(9)),
        ("ID=\"rocky\"\nID_LIKE=\"rhel centos fedora\"\nVERSION_ID=\"10.0\"\n", System::Rhel(10)),
        ("ID=\"ol\"\nID_LIKE=\"fedora\"\nVERSION_ID=\"9.5\"\n", System::Rhel(9)),
        ("ID=fedora\nVERSION_ID=42\n", System::Fedora),
        ("ID=arch\n", System::Other),
        ("", System::Other),
    ] {
        assert_eq!(System::of(os_release), system, "{os_release}");
    }
}
