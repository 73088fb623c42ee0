using System.Threading;

namespace CoreEngine.Simulation.Engines;

/// <summary>Resumes an await as a step. That also keeps <c>Task.Yield</c> and channels within the simulation.</summary>
internal sealed class StepContext(Scheduler scheduler) : SynchronizationContext
{
    public override SynchronizationContext CreateCopy() => this;

    public override void Post(SendOrPostCallback d, object? state) => scheduler.Soon(() =>
    {
        SetSynchronizationContext(this);
        d(state);
    });
}
