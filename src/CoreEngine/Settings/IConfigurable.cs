namespace CoreEngine.Settings;

/// <summary>Options that a host reads from its configuration, and then passes to the application's callback.</summary>
internal interface IConfigurable
{
    /// <summary>A <c>with</c> expression keeps it, and a new object lacks it.</summary>
    bool IsFromHost { get; set; }
}
