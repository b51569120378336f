//! Reads a file as it grows, even if it is rotated or truncated, or does not exist yet.

use std::{
    fs::{self, File},
    io::{self, Read, Seek, SeekFrom},
    os::unix::fs::{FileExt, MetadataExt},
    path::{Path, PathBuf},
    time::{Duration, SystemTime},
};

use super::source::{Batch, MOST};

/// The number of bytes by which the reader recognises its position.
const MARK: u64 = 64;

/// The times of files come from a coarse clock.
const TICK: Duration = Duration::from_millis(20);

const TRUNCATED: &str = "it was truncated or overwritten, so lines can be missing";
const ROTATED_TWICE: &str = "it was rotated more than once between two reads, so lines are missing";
const OLDER_FILE: &str = "it went on in a file with older lines, so the first new ones can be missing";

#[derive(Debug)]
pub(super) struct Followed {
    pub(super) path: PathBuf,
    /// Whether the log can go on in a file with old lines. PostgreSQL appends to last week's file, and `pg_rewind` copies the primary's.
    pub(super) reuses_files: bool,
    /// The user who must own each further file. A server's user can replace its log by a link to a file that only root may read.
    pub(super) owner: Option<u32>,
    began: SystemTime,
    open: Option<Open>,
}

#[derive(Debug)]
struct Open {
    file: File,
    /// How many bytes of it were read.
    position: u64,
    /// The last of these bytes. A truncated file can have grown beyond the position before the next read.
    mark: Vec<u8>,
    /// Whether the reader has missed the beginning of this line. Only that shows whether the rest is a statement of an application.
    skips_line: bool,
}

impl Followed {
    pub(super) fn from_the_end(path: &Path) -> Self {
        let open = File::open(path).ok().and_then(|file| Open::at(file, SeekFrom::End(0)).ok());
        Self {
            path: path.to_owned(),
            reuses_files: false,
            owner: None,
            began: SystemTime::now() - TICK,
            open,
        }
    }

    pub(super) fn is_open(&self) -> bool {
        self.open.is_some()
    }

    /// Returns what was appended since the last call. If another file has replaced this one, the rest of this one is read first.
    pub(super) fn read(&mut self) -> io::Result<Batch> {
        let Some(open) = &mut self.open else { return self.read_new_file() };
        if open.bytes_before_position()? != open.mark {
            open.seek(if self.reuses_files { SeekFrom::End(0) } else { SeekFrom::Start(0) })?;
            return Ok(Batch { loss: Some(TRUNCATED), ..open.read()? });
        }
        // Asked before the read, because the server can write its last lines in between.
        let was_replaced = open.was_replaced(&self.path)?;
        let batch = open.read()?;
        if !was_replaced {
            return Ok(batch);
        }
        if !batch.bytes.is_empty() {
            return Ok(Batch { is_behind: true, ..batch });
        }
        let loss = open.has_newer_backup(&self.path)?.then_some(ROTATED_TWICE);
        self.open = None;
        let batch = self.read_new_file()?;
        Ok(Batch { loss: loss.or(batch.loss), ..batch })
    }

    fn read_new_file(&mut self) -> io::Result<Batch> {
        let file = match File::open(&self.path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Batch::default()),
            file => file?,
        };
        if let Some(owner) = self.owner
            && file.metadata()?.uid() != owner
        {
            return Err(io::Error::other("it was replaced by a file of another user"));
        }
        if self.reuses_files && file.metadata()?.created().is_ok_and(|created| created < self.began) {
            self.open = Some(Open::at(file, SeekFrom::End(0))?);
            return Ok(Batch { loss: Some(OLDER_FILE), ..Batch::default() });
        }
        self.open.insert(Open::at(file, SeekFrom::Start(0))?).read()
    }
}

impl Open {
    fn at(file: File, place: SeekFrom) -> io::Result<Self> {
        let mut open = Self { file, position: 0, mark: Vec::new(), skips_line: false };
        open.seek(place)?;
        Ok(open)
    }

    fn seek(&mut self, place: SeekFrom) -> io::Result<()> {
        self.position = self.file.seek(place)?;
        self.mark = self.bytes_before_position()?;
        self.skips_line = self.mark.last().is_some_and(|last| *last != b'\n');
        Ok(())
    }

    fn bytes_before_position(&self) -> io::Result<Vec<u8>> {
        let length = self.position.min(MARK);
        let mut bytes = vec![0; usize::try_from(length).unwrap_or_default()];
        let read = self.file.read_at(&mut bytes, self.position - length)?;
        bytes.truncate(read);
        Ok(bytes)
    }

    fn read(&mut self) -> io::Result<Batch> {
        let mut bytes = Vec::new();
        self.position += (&self.file).take(MOST as u64).read_to_end(&mut bytes)? as u64;
        self.mark = self.bytes_before_position()?;
        let is_behind = bytes.len() == MOST;
        if self.skips_line {
            let end = bytes.iter().position(|byte| *byte == b'\n');
            self.skips_line = end.is_none();
            bytes.drain(..end.map_or(bytes.len(), |end| end + 1));
        }
        Ok(Batch { bytes, is_behind, loss: None })
    }

    /// Returns whether the path now leads to another file. If the path leads to no file, Patroni may still write to this one.
    ///
    /// Compares inodes only, because a container's files have another device after each start.
    fn was_replaced(&self, path: &Path) -> io::Result<bool> {
        match fs::metadata(path) {
            Ok(there) => Ok(there.ino() != self.file.metadata()?.ino()),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// Returns whether a file came between this one and the current one. Patroni and logrotate add `.1` to the name of the last.
    fn has_newer_backup(&self, path: &Path) -> io::Result<bool> {
        let mut backup = path.as_os_str().to_owned();
        backup.push(".1");
        let Ok(backup) = fs::metadata(backup) else { return Ok(false) };
        let own = self.file.metadata()?;
        Ok(backup.ino() != own.ino() && backup.modified()? >= own.modified()?)
    }
}
