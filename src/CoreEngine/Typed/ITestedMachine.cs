namespace CoreEngine.Typed;

/// <summary>A state machine that records more for a unit test.</summary>
internal interface ITestedMachine
{
    /// <summary>Called before it is opened in a test's engine.</summary>
    void BeginTest();
}
