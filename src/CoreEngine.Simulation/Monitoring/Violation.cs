namespace CoreEngine.Simulation.Monitoring;

/// <summary>A violation found by a monitor.</summary>
/// <param name="Monitor">The monitor that found it.</param>
/// <param name="Text">What is wrong, without the monitor's name.</param>
internal sealed record Violation(Monitor Monitor, string Text)
{
    /// <summary>The seed, event, time and replica states; empty until the simulation has stopped.</summary>
    internal string Scene { get; init; } = "";

    /// <summary>The stack trace of a failed engine assertion; empty if a monitor found the violation.</summary>
    internal string Calls { get; init; } = "";

    /// <summary>Name, text and scene, without the component.</summary>
    public override string ToString() => $"{Monitor.Name}: {Text}{(Scene.Length > 0 ? "; " : "")}{Scene}";
}
