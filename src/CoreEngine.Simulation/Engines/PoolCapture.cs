using System;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Threading;

namespace CoreEngine.Simulation.Engines;

/// <summary>Collects the work that the current thread queues for the thread pool, so that a simulation can run it.
/// </summary>
/// <remarks>
/// .NET has no public way to do that: <c>Task.Run</c>, <c>ConfigureAwait(false)</c> and asynchronous continuations all
/// bypass schedulers and synchronization contexts. They do prefer the calling thread's local queue, if it has one. This
/// class gives the thread such a queue, and does not list it with the pool, so no pool thread steals from it.
/// It depends on private members of the runtime, and refuses to work on one that lacks them.
/// </remarks>
internal sealed class PoolCapture
{
    private const string Pool = "System.Threading.ThreadPoolWorkQueue";
    private const BindingFlags Any =
        BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.Instance | BindingFlags.Static;

    private static readonly Lazy<Members> Runtime = new(static () => new Members());

    private readonly Steal _steal;

    /// <summary>Begins to collect, until the current thread ends.</summary>
    /// <exception cref="PlatformNotSupportedException">The runtime's thread pool is not the expected one.</exception>
    internal PoolCapture()
    {
        _steal = Runtime.Value.AttachQueue();
        ThreadPool.UnsafeQueueUserWorkItem(static _ => { }, 0, preferLocal: true);
        _ = Require(TryTake());
    }

    private delegate object? Steal(ref bool missed);

    /// <summary>Runs a work item on the current thread, whichever thread queued it.</summary>
    internal static void Run(object item) => Runtime.Value.Dispatch(item, Thread.CurrentThread);

    /// <summary>The oldest work item, or null.</summary>
    internal object? TryTake()
    {
        bool missed = false;
        return _steal(ref missed);
    }

    private static T Require<T>(T? part)
        where T : class => part ?? throw new PlatformNotSupportedException(
            $"Hosts cannot be simulated on .NET {Environment.Version}, because its thread pool is not the one of "
            + ".NET 11. Run the test on .NET 11, without trimming or NativeAOT.");

    private sealed class Members
    {
        private readonly Type _locals = Require(Type.GetType($"{Pool}ThreadLocals"));
        private readonly Type _queue = Require(Type.GetType($"{Pool}+WorkStealingQueue"));
        private readonly object _pool = Require(typeof(ThreadPool).GetField("s_workQueue", Any)?.GetValue(null));

        internal Action<object, Thread> Dispatch { get; } =
            Require(Type.GetType(Pool)?.GetMethod("DispatchWorkItem", Any)).CreateDelegate<Action<object, Thread>>();

        /// <summary>Gives the current thread a local queue.</summary>
        [SuppressMessage("Usage", "CA1816", Justification = "the finalizer would take the queue off the pool's list")]
        internal Steal AttachQueue()
        {
            object queue = Require(Activator.CreateInstance(_queue, nonPublic: true));
            object locals = RuntimeHelpers.GetUninitializedObject(_locals);
            GC.SuppressFinalize(locals);
            Local("workStealingQueue").SetValue(locals, queue);

            // The pool reads these two for work that asks for its shared queue.
            Local("workQueue").SetValue(locals, _pool);
            Local("assignedGlobalWorkItemQueue")
                .SetValue(locals, Require(_pool.GetType().GetField("workItems", Any)).GetValue(_pool));
            Local("threadLocals").SetValue(null, locals);
            return Require(_queue.GetMethod("TrySteal", Any)).CreateDelegate<Steal>(queue);
        }

        private FieldInfo Local(string name) => Require(_locals.GetField(name, Any));
    }
}
