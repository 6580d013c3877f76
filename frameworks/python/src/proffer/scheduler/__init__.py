"""Write a framework's scheduler: subclass `Scheduler` or `AsyncScheduler`, and run it."""

from proffer.scheduler.asynchronous import AsyncScheduler
from proffer.scheduler.core.messages import SchedulerStopped
from proffer.scheduler.demand import Demand
from proffer.scheduler.packing import Acceptance, Launch, Packing, pack
from proffer.scheduler.pending_calls import Answer, Timer
from proffer.scheduler.placement import Candidate, Strategy
from proffer.scheduler.plain import Scheduler
from proffer.scheduler.settings import Constraint, OfferConstraints, Settings
from proffer.scheduler.state import State
from proffer.scheduler.task_queue import TaskQueue

__all__ = [
    "Acceptance",
    "Answer",
    "AsyncScheduler",
    "Candidate",
    "Constraint",
    "Demand",
    "Launch",
    "OfferConstraints",
    "Packing",
    "Scheduler",
    "SchedulerStopped",
    "Settings",
    "State",
    "Strategy",
    "TaskQueue",
    "Timer",
    "pack",
]
