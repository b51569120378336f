//! Reads the text of a file, in the encodings in which editors save it.

use std::{
    fs::{self, File},
    io::{self, Read},
    os::unix::fs::FileTypeExt,
    path::{Path, PathBuf},
};

use miette::Diagnostic;

use super::Rejected;

/// The size of the largest file, in bytes. A policy with the most peers fits.
pub const LARGEST_FILE: usize = 16 << 20;

#[derive(Debug, thiserror::Error, Diagnostic)]
pub enum LoadError {
    #[error("{} cannot be read", path.display())]
    Unreadable {
        path: PathBuf,
        /// What the kernel said, or why the content is no text.
        source: io::Error,
    },
    #[error(transparent)]
    #[diagnostic(transparent)]
    Rejected(#[from] Rejected),
}

pub fn load(path: &Path) -> Result<String, LoadError> {
    text_of_file(path).map_err(|source| LoadError::Unreadable { path: path.to_owned(), source })
}

/// Returns the file's name without `.toml`, if it has this ending in upper or lower case.
pub fn toml_stem(name: &str) -> Option<&str> {
    name.rsplit_once('.').filter(|(_, ending)| ending.eq_ignore_ascii_case("toml")).map(|(stem, _)| stem)
}

/// Returns the text of a file. Does not open a FIFO or a device, because that may wait for ever.
pub fn text_of_file(path: &Path) -> io::Result<String> {
    let kind = fs::metadata(path).map_err(|error| without_number(&error))?.file_type();
    // A shell's pipe, as in `<(…)` or `/dev/stdin`, has no path of its own. It ends when its writer ends.
    if kind.is_file() || kind.is_fifo() && fs::canonicalize(path).is_err() {
        return text_of(File::open(path).map_err(|error| without_number(&error))?);
    }
    let what = match kind {
        _ if kind.is_dir() => "a folder",
        _ if kind.is_fifo() => "a FIFO",
        _ if kind.is_socket() => "a socket",
        _ => "a device",
    };
    Err(io::Error::other(format!("it is {what}; netsplit needs a regular file here")))
}

/// Reads a text in UTF-8, or in UTF-16 with a byte order mark, to its end, but not beyond [`LARGEST_FILE`].
pub fn text_of(source: impl Read) -> io::Result<String> {
    let mut bytes = Vec::new();
    source.take(LARGEST_FILE as u64 + 1).read_to_end(&mut bytes).map_err(|error| without_number(&error))?;
    if bytes.len() > LARGEST_FILE {
        let most = LARGEST_FILE >> 20;
        return Err(io::Error::other(format!("it is larger than {most} MiB, which is the limit for a file")));
    }
    decoded(&bytes).map_err(|why| io::Error::new(io::ErrorKind::InvalidData, why))
}

fn decoded(bytes: &[u8]) -> Result<String, String> {
    const FIX: &str = "save it as UTF-8";
    let text = match bytes {
        [0xff, 0xfe, ..] => String::from_utf16le(bytes).ok(),
        [0xfe, 0xff, ..] => String::from_utf16be(bytes).ok(),
        _ if bytes.contains(&0) => None,
        _ => Some(str::from_utf8(bytes).map(str::to_owned).map_err(|error| {
            let line = bytes[..error.valid_up_to()].split(|&byte| byte == b'\n').count();
            format!("line {line} has a character in another encoding than UTF-8, such as Windows-1252; {FIX}")
        })?),
    };
    let text = text.filter(|text| !text.contains('\0'));
    let text = text.ok_or_else(|| {
        format!("it is no text in UTF-8, or in UTF-16 with a byte order mark; if it is a text, {FIX}")
    })?;
    Ok(text.trim_start_matches('\u{feff}').to_owned())
}

/// Removes `(os error 2)` from what the kernel said.
fn without_number(error: &io::Error) -> io::Error {
    let said = error.to_string();
    io::Error::new(error.kind(), said.split(" (os error").next().unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use rustix::fs::{CWD, FileType, Mode, mknodat};

    use super::*;

    #[test]
    fn every_unicode_encoding_of_an_editor_gives_the_same_text() {
        let text = "description = \"café\"\r\n";
        let marked = format!("\u{feff}{text}");
        let wide =
            |saved: &str, bytes: fn(u16) -> [u8; 2]| saved.encode_utf16().flat_map(bytes).collect::<Vec<_>>();
        for bytes in [
            text.into(),
            marked.clone().into_bytes(),
            wide(&marked, u16::to_le_bytes),
            wide(&marked, u16::to_be_bytes),
        ] {
            assert_eq!(decoded(&bytes).as_deref(), Ok(text));
        }
        assert!(decoded(&wide(text, u16::to_le_bytes)).unwrap_err().ends_with("save it as UTF-8"));
        assert!(decoded(b"a = 1\nb = 'caf\xe9'").unwrap_err().starts_with("line 2 has a character"));
        assert!(decoded(b"\x7fELF\x02\0\0").unwrap_err().starts_with("it is no text"));
    }

    #[test]
    fn only_regular_files_within_the_limit_are_read() {
        let folder = tempfile::tempdir().unwrap();
        let path = |name: &str| folder.path().join(name);
        mknodat(CWD, path("fifo"), FileType::Fifo, Mode::RWXU, 0).unwrap();
        File::create(path("large")).unwrap().set_len(1 << 32).unwrap();
        for (path, said) in [
            (path("fifo"), "it is a FIFO"),
            (path("large"), "it is larger than 16 MiB"),
            (path(""), "it is a folder"),
            ("/dev/zero".into(), "it is a device"),
        ] {
            assert!(text_of_file(&path).unwrap_err().to_string().starts_with(said), "{said}");
        }
        assert_eq!(text_of_file(&path("gone")).unwrap_err().to_string(), "No such file or directory");
    }

    #[test]
    fn the_pipe_of_a_shell_is_read() {
        use std::{io::Write, os::fd::AsRawFd};
        let (reader, mut writer) = io::pipe().unwrap();
        writer.write_all(b"a = 1").unwrap();
        drop(writer);
        assert_eq!(text_of_file(Path::new(&format!("/dev/fd/{}", reader.as_raw_fd()))).unwrap(), "a = 1");
    }
}
