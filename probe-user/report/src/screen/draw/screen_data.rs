//! The input of the functions that draw.

use crate::screen::{ClusterState, Now, ScreenLook};

pub(super) struct ScreenData<'a> {
    pub(super) seen: &'a ClusterState,
    pub(super) look: ScreenLook,
    pub(super) now: &'a Now,
}
