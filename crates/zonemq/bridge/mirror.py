"""One thread that updates shadows and copies stacks, in rounds. Calls wait for the next round.

So concurrent calls share a round, and no lock is held while a server is slow.
"""

import collections
import dataclasses
import threading
import time

from clients import Clients, RefusedError, Scope, UnavailableError, is_offered
from lines import Lines
from shadows import Shadows
from stacks import Stacks

MAX_SCOPES = 500
# A schedule fires without a call before it, and its queue may be new.
IDLE_SECONDS = 2
# After a failure, and while a stack changes.
BUSY_SECONDS = 0.1
# Calls for other services go on if zonemq is unavailable for longer.
OUTAGE_SECONDS = 3
LONGEST_WAIT_SECONDS = 30
# A refusal passes if it comes from a resource that a stack has removed during the round.
ATTEMPTS = 10


@dataclasses.dataclass
class Round:
    """What callers have asked for."""

    updates: set[Scope] = dataclasses.field(default_factory=set)
    copies: set[Scope] = dataclasses.field(default_factory=set)
    resets: bool = False
    waiting: list[threading.Event] = dataclasses.field(default_factory=list)


class Mirror:
    def __init__(self, clients: Clients, lines: Lines) -> None:
        self._clients, self._lines = clients, lines
        self._scopes: dict[Scope, tuple[Shadows, Stacks]] = {}
        self._next = Round()
        self._changed = threading.Condition()
        self._failing_since: float | None = None
        self._has_warned = False
        self._refused: collections.deque[Scope] = collections.deque(maxlen=MAX_SCOPES)
        threading.Thread(target=self._run, daemon=True).start()

    def update(self, scope: Scope, of_all: bool) -> None:
        """Waits until the queues and topics that exist now have their shadows."""
        with self._changed:
            self._next.updates |= {scope, *(list(self._scopes) if of_all else ())}
            done = self._request()
        deadline = time.monotonic() + LONGEST_WAIT_SECONDS
        while not self._is_in_outage() and time.monotonic() < deadline:
            if done.wait(BUSY_SECONDS):
                return

    def copy_stacks(self, scope: Scope) -> bool:
        """Waits until zonemq has what the stacks have now. Returns `False` after a timeout."""
        with self._changed:
            self._next.copies.add(scope)
            done = self._request()
        return done.wait(LONGEST_WAIT_SECONDS)

    def reset(self) -> bool:
        """Drops all events under way, and all shadows. Returns `False` after a timeout."""
        with self._changed:
            self._next.resets = True
            done = self._request()
        return done.wait(LONGEST_WAIT_SECONDS)

    def _request(self) -> threading.Event:
        done = threading.Event()
        # In an outage, nobody waits for the oldest ones any more.
        self._next.waiting = [*self._next.waiting[-10_000:], done]
        self._changed.notify()
        return done

    def _is_in_outage(self) -> bool:
        since = self._failing_since
        return since is not None and time.monotonic() > since + OUTAGE_SECONDS

    def _run(self) -> None:
        pause: float = IDLE_SECONDS
        work, update_all_at = Round(), 0.0
        while True:
            with self._changed:
                self._changed.wait_for(lambda: self._next.waiting, pause)
                asked, self._next = self._next, Round()
            work.updates |= asked.updates
            work.copies |= asked.copies
            work.resets |= asked.resets
            work.waiting = work.waiting[-10_000:] + asked.waiting
            began = time.monotonic()
            if began >= update_all_at:
                work.updates |= self._scopes.keys()
                update_all_at = began + IDLE_SECONDS * (1 + len(self._scopes) // 10)
            try:
                work = self._perform(work)
                self._failing_since = None
                pause = BUSY_SECONDS if work.copies else IDLE_SECONDS
            except (UnavailableError, RefusedError) as error:
                self._note_failure(began, error)
                time.sleep(BUSY_SECONDS)
                pause = 0

    def _perform(self, work: Round) -> Round:
        """Returns what is left for the next round."""
        if work.resets:
            for shadows, _ in self._scopes.values():
                shadows.drop_events()
            for scope, (shadows, _) in self._scopes.items():
                shadows.remove_all()
                self._scopes[scope] = self._new(scope)
            work.resets = False
        left = Round()
        for scope in work.copies | work.updates:
            if scope not in self._scopes and len(self._scopes) >= MAX_SCOPES:
                self._lines.warn(f"only {MAX_SCOPES} pairs of account and region can get events")
                continue
            if not self._catch_up(scope, copies=scope in work.copies):
                left.copies.add(scope)
        for done in work.waiting:
            done.set()
        return left

    def _catch_up(self, scope: Scope, copies: bool) -> bool:
        """Returns whether the scope is at rest. One that is refused must not hold up the others."""
        shadows, stacks = self._scopes.setdefault(scope, self._new(scope))
        for _ in range(ATTEMPTS):
            try:
                is_at_rest = not (copies and is_offered("cloudformation")) or stacks.copy()
                if copies and is_offered("lambda"):
                    shadows.disable_readers()
                shadows.update()
                stacks.forget_deleted()
            except RefusedError as error:
                why = str(error)
            else:
                return is_at_rest
        if scope not in self._refused:
            self._refused.append(scope)
            self._lines.warn(f"account {scope.account} gets no events in {scope.region}: {why}")
        if not shadows.queues and not shadows.topics:
            del self._scopes[scope]
        return True

    def _new(self, scope: Scope) -> tuple[Shadows, Stacks]:
        shadows = Shadows(scope, self._clients, self._lines)
        return shadows, Stacks(shadows)

    def _note_failure(self, began: float, error: Exception) -> None:
        if self._failing_since is None:
            self._failing_since, self._has_warned = began, False
        if not self._has_warned and began > self._failing_since + LONGEST_WAIT_SECONDS:
            self._has_warned = True
            self._lines.warn(f"new queues get no events, and stacks are not applied yet: {error}")
